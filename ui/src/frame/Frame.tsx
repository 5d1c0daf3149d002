// What all pages have in common: navigation, the day, and the keys.
import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { isOffline } from "../core/api";
import { failingTargets, firingAlerts } from "../core/day";
import { link, PAGES, place, type Page } from "../core/place";
import { Note } from "../parts/basics";
import { Day } from "./Day";
import { Find } from "./Find";
import { Help } from "./Help";
import { Shadow } from "./Shadow";

const STARS = [[2, 9.2, 1.5], [1.9, 7.4, 0.9], [8.8, 8.2, 2.1], [13.6, 11, 1.5], [15.7, 3.5, 1.6], [19.6, 8, 1.6], [18.2, 1.7, 1.3]];

export function Frame({ children }: { children: ComponentChildren }) {
  const counts: Partial<Record<Page, number>> = { targets: failingTargets.value, alerts: firingAlerts.value };
  const { page } = place.value;
  // On narrow screens, the navigation is longer than the screen.
  useEffect(() => void document.querySelector("nav [aria-current]")?.scrollIntoView({ block: "nearest", inline: "center" }), [page]);
  return (
    <>
      <a class="skip" href="#main">
        Skip to the content
      </a>
      <header class="top">
        <a class="mark" href={link("")} aria-label="Pleiades, overview">
          <svg width="22" height="13" aria-hidden="true">
            {STARS.map(([x, y, r]) => (
              <circle key={x} cx={x} cy={y} r={r} />
            ))}
          </svg>
          Pleiades
        </a>
        <nav aria-label="Pages">
          {(Object.entries(PAGES) as [Page, string][]).map(([page, name]) => (
            <a key={page} href={link(page)} aria-current={page === place.value.page ? "page" : undefined}>
              {name}
              {!!counts[page] && (
                <span class="count">
                  {counts[page]}
                  <span class="sr"> need attention</span>
                </span>
              )}
            </a>
          ))}
        </nav>
        <Find />
      </header>
      <Day />
      <main class="page" id="main" tabIndex={-1}>
        <div class="banners">
          {isOffline.value && (
            <Note level="now" title="Offline">
              Pleiades does not answer. This page may show old data.
            </Note>
          )}
          <Shadow />
        </div>
        {children}
      </main>
      <Help />
    </>
  );
}
