// The list of pages and the list of headings. In a narrow window they are popovers, which the
// browser opens, and closes on Escape or on a click elsewhere.

function showCurrentPage(menu: HTMLElement): void {
  const current = menu.querySelector<HTMLElement>("[aria-current]");
  if (current) menu.scrollTop = current.offsetTop - menu.clientHeight / 2;
}

export function setUpMenus(): void {
  for (const menu of document.querySelectorAll<HTMLElement>("nav[popover]")) {
    const button = document.querySelector(`[popovertarget="${menu.id}"]`);
    showCurrentPage(menu);
    menu.addEventListener("toggle", () => showCurrentPage(menu));
    // An open menu would cover the heading that its link leads to, or whatever has the focus.
    menu.addEventListener("click", ({ target }) => {
      if ((target as Element).closest("a")) menu.togglePopover(false);
    });
    document.addEventListener("focusin", ({ target }) => {
      if (target !== button && !menu.contains(target as Node)) menu.togglePopover(false);
    });
  }
}
