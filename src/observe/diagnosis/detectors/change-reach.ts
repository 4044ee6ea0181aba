/** Says which work a setting can have made worse at all, whenever and wherever it was changed. */
import type { Subsystem } from '../../../core/settings/index.ts'
import { endingOf } from '../../../core/telemetry/index.ts'
import type { WorkChange, WorkKind } from '../../../core/wire/index.ts'
import { type Degradation, effectOf, hasTimedOut } from './degradation.ts'

/** With `cost`, a section only uses the process's time and memory, and decides about no work. */
type Reach = 'all' | 'cost' | readonly WorkKind[]

const STORED: readonly WorkKind[] = ['message', 'run', 'step', 'storage', 'database']

/** Work that needs one of the listed kinds is explained by that child, and so gets its change. */
const REACH: Readonly<Record<Subsystem, Reach>> = {
  node: 'all',
  transport: 'all',
  peers: 'all',
  gossip: 'all',
  federation: 'all',
  routing: 'all',
  rpc: 'all',
  discovery: 'all',
  recovery: 'all',
  autodiscovery: 'all',
  pubsub: ['publication', 'admission', 'resource'],
  queue: [...STORED, 'admission', 'resource'],
  cache: ['cache', 'resource'],
  persistence: [...STORED, 'lock', 'cache', 'resource'],
  raft: ['lock', 'storage'],
  logging: 'cost',
  monitoring: 'cost',
  management: 'cost',
  tracing: 'cost',
  dns: 'cost',
  proposals: 'cost',
  ledger: 'cost',
}

export function canReach({ comparison, section }: WorkChange, degradation: Degradation): boolean {
  const reach = reachOf(section)
  const { isNested, series } = degradation
  if (reach === 'cost') {
    const isOwnTime = effectOf(degradation) === 'slow' && !isNested && series.kind !== 'dependency'
    return comparison === undefined && (isOwnTime || series.kind === 'resource')
  }
  if (reach !== 'all' && !reach.includes(series.kind)) return false
  // Nodes differ in many ways, so a mere difference is no reason for an error of the application.
  return comparison === undefined || !hasOwnError(degradation)
}

/** Whether a section decides about any work. */
export function affectsWork(section: string | undefined): boolean {
  return reachOf(section) !== 'cost'
}

function reachOf(section = ''): Reach {
  return Object.hasOwn(REACH, section) ? REACH[section as Subsystem] : 'all'
}

function hasOwnError(degradation: Degradation): boolean {
  const { error, series, symptom } = degradation
  const runsApplication =
    series.operation === 'handle' ||
    (series.operation === undefined && ['call', 'route', 'dependency'].includes(series.kind))
  if (symptom !== 'failures' || error === undefined || !runsApplication) return false
  return !hasTimedOut(degradation) && endingOf(error) === 'error'
}
