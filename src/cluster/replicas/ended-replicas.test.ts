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

it.each([
  { isMeasured: true, early: [] },
  { isMeasured: false, early: ['forget'] },
])(
  'keeps an ended replica until its history can be archived: %j',
  async ({ early, isMeasured }) => {
    const ended = new EndedReplicas('own', {} as Settings, silentLog.scope('server'))
    const done: string[] = []
    const note = (what: string) => async () => void done.push(what)
    const replicas = { keysOf() {}, forget: note('forget') }
    const storage = { cluster: {}, replicas } as unknown as PostgresStorage
    const all = [
      { id: 'old', hasEnded: true, isMeasured: true, urls: [] },
      { id: 'own', hasEnded: false, isMeasured },
    ] as unknown as RegisteredReplica[]
    await ended.settle(storage, all)
    expect(done.splice(0)).toEqual(early)

    const archive = { open: note('open'), add: note('add'), readWorkers: note('read'), close() {} }
    ended.work = { archive, forgetOwn() {} }
    await ended.settle(storage, all)
    expect(done).toEqual(['open', 'add', 'forget'])
  },
)
