// Finds out who the user is, and asks for a token if the cluster wants one.

import { render } from "preact";
import { useMemo, useState } from "preact/hooks";
import { type Api, get } from "./lib/api";
import { usePoll } from "./lib/poll";
import { Session, SessionContext, useSession } from "./lib/session";
import { useStore } from "./lib/store";
import { User, UserContext } from "./lib/user";
import { Loaded, Notice } from "./parts/basics";
import { Shell } from "./shell";
import "./style.css";

function SignIn({ wasRefused }: { wasRefused: boolean }) {
  const [text, setText] = useState("");
  const [isMalformed, setMalformed] = useState(false);
  function submit(event: Event) {
    event.preventDefault();
    const isToken = /^[!-~]*$/.test(text.trim());
    setMalformed(!isToken);
    if (isToken) Session.signIn(text.trim() || null);
  }
  return <main class="sign-in"><form class="card" onSubmit={submit}>
    <h1 class="brand"><img src="icon.svg" alt="" />multiraft</h1>
    {(wasRefused || isMalformed) &&
      <Notice tone="bad">This token is wrong, has expired or was revoked.</Notice>}
    <div class="field">
      <label for="token">Token</label>
      <input id="token" type="password" autocomplete="off" aria-describedby="token-hint" autofocus
        onInput={(event) => setText(event.currentTarget.value)} />
      <small id="token-hint">
        The admin token is in <code>admin.token</code> in the security directory. Leave the field
        empty if this browser has a client certificate.
      </small>
    </div>
    <button class="primary">Sign in</button>
  </form></main>;
}

function SignedIn() {
  const session = useSession();
  // Asked again and again, so that the page follows changes of the user's grants.
  const polled = usePoll(async () => {
    const identity = await get<Api["Identity"]>("/v1/auth/whoami");
    session.identify(identity.user);
    return identity;
  }, 5_000);
  const user = useMemo(() => polled.data && new User(polled.data), [JSON.stringify(polled.data)]);
  if (!user) return <main><Loaded from={polled}>{() => null}</Loaded></main>;
  return <UserContext.Provider value={user}><Shell /></UserContext.Provider>;
}

function App() {
  const session = useStore(Session.current);
  if (session === "suspended") return null;
  if (!(session instanceof Session)) return <SignIn wasRefused={session === "refused"} />;
  // The key discards the state of all components when one session directly follows another.
  return <SessionContext.Provider key={session} value={session}>
    <SignedIn />
  </SessionContext.Provider>;
}

void fetch("mode.txt").then((response) => response.text()).catch(() => "").then((mode) => {
  const resume = () => Session.resume(mode === "strict");
  // A browser may keep a page that the user has left, and show it again on Back. By then the user
  // may have signed out in a later page of the same tab.
  addEventListener("pagehide", () => Session.suspend());
  addEventListener("pageshow", (event) => event.persisted && resume());
  resume();
  render(<App />, document.getElementById("app")!);
});
