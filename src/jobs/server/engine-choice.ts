/** Chooses the engine for a node's queues by its storage, and loads only that one. */

import type { SystemHost } from '../../cluster/contract/index.ts'
import type { Keyring } from '../encryption/index.ts'
import type { LocalQueueStorage, PostgresQueueStorage } from '../storage/index.ts'
import { QUEUES_PRESETS } from './front/config.ts'
import { roomWithin } from './front/frame-room.ts'
import type { QueueObserver } from './front/queue-state.ts'
import type { QueueCatalog } from './registry/queue-catalog.ts'

export type EngineSettings = Pick<SystemHost['settings'], 'persistenceConfig'>

let local: typeof import('./registry/local-catalog.ts')
let postgres: typeof import('./registry/postgres-catalog.ts')

export const isShared = (settings: EngineSettings): boolean =>
  settings.persistenceConfig?.mode === 'postgres'

export const keyringOf = (host: SystemHost): Keyring | undefined =>
  host.keyring as Keyring | undefined

export function isEngineLoaded(settings: EngineSettings): boolean {
  return (isShared(settings) ? postgres : local) !== undefined
}

/** Without settings, it loads both engines. */
export async function loadEngine(settings?: EngineSettings): Promise<void> {
  if (settings === undefined || isShared(settings))
    postgres ??= await import('./registry/postgres-catalog.ts')
  if (settings === undefined || !isShared(settings))
    local ??= await import('./registry/local-catalog.ts')
}

/** The engine must have been loaded. */
export function createCatalog(host: SystemHost, observer: QueueObserver | undefined): QueueCatalog {
  const { claimOnMachine, coordination, env, exchange, nodeId, settings, storage } = host
  const outcomes = {
    seconds: settings.jobOutcomeSeconds,
    countMax: settings.jobOutcomesMax ?? undefined,
    unreadCharactersMax: settings.jobUnreadCharactersMax,
  }
  const preset = { ...QUEUES_PRESETS[settings.queuePreset], outcomes }
  const messageBytesMax = roomWithin(
    Math.min(settings.clientMessageBytesMax, settings.peerMessageBytesMax),
  )
  const { clusterId } = settings
  const deps = { clusterId, env, exchange, keyring: keyringOf(host), observer, messageBytesMax }
  if (isShared(settings))
    return new postgres.PostgresCatalog(
      { ...deps, nodeId, storage: () => storage() as PostgresQueueStorage },
      preset,
    )
  const durable = (): LocalQueueStorage | undefined => {
    const found = storage() as LocalQueueStorage | undefined
    return found?.isDurable === true ? found : undefined
  }
  const arbiter = { claimOnMachine, coordination }
  return new local.LocalCatalog(
    { ...deps, arbiter, refusesQueues: host.refusesQueues, storage: durable },
    preset,
  )
}
