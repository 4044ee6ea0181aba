/** Says which unfinished work a degradation is about, so that its waits can be followed. */
import { identityOf } from '../../../core/base/index.ts'
import type { StuckWork } from '../../../core/telemetry/index.ts'
import { OPEN_WORK, WAIT_FOR_POOL, workflowOfQueue } from '../../../core/wire/index.ts'
import { GROWTH_MIN } from '../accounts/load.ts'
import { type Degradation, effectOf, hasTimedOut, loopOf } from './degradation.ts'

const LOCK_LEVELS: ReadonlySet<string | undefined> = new Set(['lock_waits', 'contention'])

/** @param surge The rise in traffic that has come with the degradation, if there is one. */
export function stuckWorkOf(degradation: Degradation, surge?: Degradation): StuckWork | undefined {
  const { flood, reading, series, symptom } = degradation
  const { kind, name, operation } = series
  if (kind === 'database')
    return LOCK_LEVELS.has(operation) ? { kind, name, reason: operation } : undefined
  // A flood waits for consumers that are doing nothing wrong.
  const isFlooded = flood !== undefined || (surge !== undefined && !isClogged(degradation, surge))
  if (isFlooded || !isHeldUp(degradation)) return undefined
  const reason = reading?.labels.reason
  switch (kind) {
    case 'dependency':
      return {
        kind,
        name,
        reason: operation === 'acquire' || operation === 'hold' ? WAIT_FOR_POOL : reason,
      }
    case 'run':
      return operation === OPEN_WORK ? { kind, name, reason } : undefined
    case 'message':
      if (symptom === 'wait') return { kind: 'consumer', name: workflowOfQueue(name) ?? name }
      return operation === 'send' ? undefined : { kind, name, reason }
    case 'call':
    case 'lock':
    case 'route':
    case 'step':
      return identityOf(series)
    default:
      return undefined
  }
}

/**
 * A pool that hands out fewer connections than before is held up, however often its users ask
 * again. The account cannot show that, because it has the pools of all services for this server.
 */
function isClogged({ levels, series, symptom }: Degradation, surge: Degradation): boolean {
  const areOfPool = series.operation === 'acquire' && surge.series.operation === 'acquire'
  if (!areOfPool || symptom !== 'failures') return false
  return GROWTH_MIN * (1 - levels.now) * surge.levels.now < (surge.levels.usual ?? 0)
}

function isHeldUp(degradation: Degradation): boolean {
  // A look would catch a loop in one of its turns, or in the pause between two.
  if (loopOf(degradation) !== undefined) return false
  const effect = effectOf(degradation)
  if (effect === 'failing') return hasTimedOut(degradation)
  return effect === 'slow' || effect === 'waiting' || degradation.symptom === 'abandoned'
}
