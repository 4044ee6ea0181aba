/** Says how the operations of a degradation have ended, or what they wait for. */
import { type Cases, endingOf } from '../../../core/telemetry/index.ts'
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
  if (symptom === 'refused') return { ending: 'refused' }
  if (symptom === 'abandoned') return { ending: 'timeout', share: levels.now }
  const isOfApplication = APPLICATION_KINDS.has(series.kind) || series.operation === 'handle'
  if (effect !== 'failing' || error === undefined || !isOfApplication) return {}
  // A forwarded call also fails if the other node refuses it.
  if (series.operation === 'forward') return {}
  return { ending: hasTimedOut(degradation) ? 'timeout' : endingOf(error), share: levels.now }
}
