/** The way from the entry that a problem harms down to its origin. */
import { callerLabel } from '../../../src/core/base/call-graph/caller-label.ts'
import type {
  PathStep,
  Problem,
  ProblemOrigin,
} from '../../../src/core/wire/monitoring/management.ts'
import { link } from '../address.ts'
import { named } from '../words.ts'
import { isWorkKind } from './work-charts.tsx'
import { WORK_NOUNS, WorkName } from './work-table.tsx'

const ORIGIN_NOTES: Readonly<Record<ProblemOrigin['is'], string>> = {
  work: 'Origin',
  link: 'Origin: the way to it',
  instance: 'Origin: one instance',
  load: 'Origin: more requests',
  undecided: 'Possible origin',
}

export function ProblemPath({ problem: { origin, path = [] } }: { readonly problem: Problem }) {
  if (origin === undefined || path.length < 2) return null
  const marked = new Set([origin.step, ...(origin.candidates ?? [])].map(keyOf))
  return (
    <section>
      <div class="head">
        <h2>Path to the origin</h2>
        <a class="end" href={link('/call-map')}>
          Call map
        </a>
      </div>
      <ol class="problem-path">
        {path.map((step) => {
          const { kind, name, service } = step
          const isOrigin = marked.has(keyOf(step))
          return (
            <li key={keyOf(step)} class={isOrigin ? 'origin' : undefined}>
              <div class="step">
                <div class="faint">{named(service ?? WORK_NOUNS[kind] ?? kind)}</div>
                {isWorkKind(kind) ? <WorkName {...step} isBare /> : <bdi>{named(name)}</bdi>}
                {isOrigin && <div class="crit strong">{ORIGIN_NOTES[origin.is]}</div>}
              </div>
            </li>
          )
        })}
      </ol>
    </section>
  )
}

function keyOf(step: PathStep): string {
  return `${step.service} ${callerLabel(step)}`
}
