// Says which keys are closed, why, and what opens them again.

import { type Fence, effectOf, isLoss } from "../lib/fences";
import { count, duration } from "../lib/format";
import type { Polled } from "../lib/poll";
import { Badge, Card, Part, Prose } from "./basics";
import { Span } from "./span";

const FENCES_SHOWN = 20;

/** `only` selects the fences that concern what the screen shows. */
export function FenceCard(props: { from: Polled<Fence[]>; only?: (fence: Fence) => boolean }) {
  const fences = props.from.data?.filter(props.only ?? (() => true)) ?? [];
  if (fences.length === 0) return null;
  return <Card title="Fences"><Part from={props.from}>
    <ul class="rows">{fences.slice(0, FENCES_SHOWN).map((fence) => <li key={fence.id}>
      <Badge state={isLoss(fence) ? "lost" : "fenced"} />
      <div class="grow">
        <strong>Fence {fence.id}</strong> (<Span of={fence} />) {effectOf(fence)}.{" "}
        <span class="muted">
          It was set {duration(Date.parse(fence.now) - Date.parse(fence.created_at))} ago.
        </span>
        {fence.note && <div class="muted note"><Prose text={fence.note} /></div>}
      </div>
    </li>)}</ul>
    {fences.length > FENCES_SHOWN && <p class="muted hint">
      <code>multiraftctl fence list</code> shows all {count(fences.length)}.
    </p>}
  </Part></Card>;
}
