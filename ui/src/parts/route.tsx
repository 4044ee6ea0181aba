/**
 * Shows the route that a call takes between two clusters, the alternative routes, and why they were
 * not chosen.
 */
import { useEffect } from 'preact/hooks'
import type { RouteOption } from '../../../src/core/wire/monitoring/management.ts'
import { useAnswer } from '../data/answer.ts'
import { amount, counted, named, visible } from '../words.ts'
import { Asked } from './asked.tsx'
import { Commands } from './command.tsx'

const EVERY_MS = 5_000

interface RouteProps {
  readonly from: string
  readonly to: string
  /** Receives the chosen route, so that the map can highlight it. */
  readonly onFound: (path: readonly string[]) => void
}

export function Route({ from, onFound, to }: RouteProps) {
  const state = useAnswer('/routes/explain', { query: { from, destination: to } }, EVERY_MS)
  const found = state.value.answer?.route.path ?? []
  useEffect(() => {
    onFound(found)
    return () => onFound([])
  }, [found.join('\n')])
  return (
    <Asked state={state.value}>
      {({ route: { commands, options, path, reason, seen_by: witness } }) => (
        <>
          <ul class="lines" aria-live="polite">
            <li>
              {path === null ? (
                <b class="crit">{`No route leads to ${named(to)}.`}</b>
              ) : (
                <Hops path={path} />
              )}
              <div class="quiet">
                {factsOf(options.find(({ chosen }) => chosen)) || visible(reason)}
              </div>
            </li>
            {options
              .filter(({ chosen }) => !chosen)
              .map((option) => (
                <li key={option.path.join('\n')} class="quiet">
                  <Hops path={option.path} />
                  <div class="faint">{factsOf(option)}</div>
                </li>
              ))}
          </ul>
          <Commands>{commands}</Commands>
          <p class="faint">{`As ${named(witness)} sees it.`}</p>
        </>
      )}
    </Asked>
  )
}

function factsOf(option: RouteOption | undefined): string {
  if (option === undefined) return ''
  const { hops, latency_ms: latency, reason } = option
  return [counted(hops, 'hop'), latency === null ? '' : `${amount(latency)} ms`, visible(reason)]
    .filter(Boolean)
    .join(', ')
}

function Hops({ path }: { readonly path: readonly string[] }) {
  return (
    <span class="hops">
      {path.map((cluster, i) => (
        <span key={cluster} class={i === 0 || i === path.length - 1 ? 'strong' : undefined}>
          {i > 0 && <i>›</i>}
          <bdi>{named(cluster)}</bdi>
        </span>
      ))}
    </span>
  )
}
