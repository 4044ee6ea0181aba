/** Says how the operations of a degradation have ended, or what they wait for. */
import { type Cases, endingOf, failedStepIn } from '../../../core/telemetry/index.ts'
import { type Degradation, effectOf, hasTimedOut } from './degradation.ts'

/** Other kinds last for long, like a lease or a connection, so a short fault can end them all. */
const APPLICATION_KINDS: ReadonlySet<string> = new Set([
  'call',
  'route',
  'run',
  'step',
  'dependency',
])
/** Work that waits for anything else, such as a worker, may be behind any other work. */
const NAMED_WAIT = /^(?:signal|request|limit|workflow|job of queue) '/

export function casesOf(degradation: Degradation): Cases {
  const { error, levels, reading, series, symptom } = degradation
  const effect = effectOf(degradation)
  const wait = reading?.labels.reason ?? ''
  if (NAMED_WAIT.test(wait)) return { ending: 'slow', wait }
  if (effect === 'slow' || effect === 'waiting') return { ending: 'slow' }
  // Messages that expire or are no longer handled have waited, and have not failed.
  if (series.kind === 'message' && (symptom === 'stopped' || symptom === 'expired'))
    return { ending: 'slow' }
  if (symptom === 'refused') return { ending: 'refused' }
  if (symptom === 'abandoned') return { ending: 'timeout', share: levels.now }
  const isOfApplication = APPLICATION_KINDS.has(series.kind) || series.operation === 'handle'
  if (effect !== 'failing' || error === undefined || !isOfApplication) return {}
  // A forwarded call also fails if the other node refuses it.
  if (series.operation === 'forward') return {}
  return {
    ending: hasTimedOut(degradation) ? 'timeout' : endingOf(error),
    share: levels.now,
    step: stepOf(degradation),
  }
}

/** Failed runs need no step, because they are the dead letters of their queue in any case. */
function stepOf({ error = '', series: { kind, name } }: Degradation): string | undefined {
  if (kind === 'step') return name.slice(name.indexOf('/') + 1)
  return kind === 'message' ? failedStepIn(error) : undefined
}
