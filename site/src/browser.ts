// The only script of the pages.

import { setUpMenus } from "./menus";
import { setUpSearchBox } from "./search/box";

setUpMenus();
setUpSearchBox(new URL("..", (document.currentScript as HTMLScriptElement).src));
