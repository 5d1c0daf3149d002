// The logo with the name.
import type { JSX } from "preact";

const STARS = [[2, 9.2, 1.5], [1.9, 7.4, 0.9], [8.8, 8.2, 2.1], [13.6, 11, 1.5], [15.7, 3.5, 1.6], [19.6, 8, 1.6], [18.2, 1.7, 1.3]];

export function Mark(): JSX.Element {
  return (
    <>
      <svg width="22" height="13" aria-hidden="true">
        {STARS.map(([x, y, r]) => (
          <circle key={x} cx={x} cy={y} r={r} />
        ))}
      </svg>
      Pleiades
    </>
  );
}
