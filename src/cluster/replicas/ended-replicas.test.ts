import { expect, it } from 'vitest'
import { silentLog } from '../../core/base/index.ts'
import type { Settings } from '../../core/settings/index.ts'
import type { PostgresStorage, RegisteredReplica } from '../../core/storage/index.ts'
import { EndedReplicas } from './ended-replicas.ts'

it.each([
  { ids: ['own', 'other'], hasOtherKeeper: false },
  { ids: ['other', 'own'], hasOtherKeeper: true },
])('a replica is no keeper until it has read the registry: %j', async ({ hasOtherKeeper, ids }) => {
  const ended = new EndedReplicas('own', {} as Settings, silentLog.scope('server'))
  expect(ended.hasOtherKeeper).toBe(true)
  const all = ids.map((id) => ({ id, hasEnded: false, isMeasured: true }) as RegisteredReplica)
  await Promise.all([ended.keeperKnown, ended.settle({} as PostgresStorage, all)])
  expect(ended.hasOtherKeeper).toBe(hasOtherKeeper)
})
