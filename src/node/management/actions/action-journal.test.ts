import { expect, it } from 'vitest'
import { createVirtualEnv, silentLog } from '../../../core/base/index.ts'
import { errorForms, withErrorForms } from '../../../core/telemetry/index.ts'
import { ActionJournal } from './action-journal.ts'
import { type ActionOrder, refused } from './order.ts'

it.each([true, false])(
  'stores a private input only without withholdErrorMessages: %s',
  async (isStrict) => {
    const { clock } = createVirtualEnv({ seed: 1 })
    const journal = new ActionJournal({
      clock,
      log: withErrorForms(silentLog, errorForms(isStrict)),
    })
    const written: unknown[] = []
    const keys = {
      list: async () => [],
      put: async (...all: unknown[]) => written.push(all),
      remove: async () => true,
    }
    const run = async () => refused(409, 'the run has ended')
    await journal.open(keys as never, run)
    const order = { id: 'a', key: null, at: 0, input: { value: 'Ada' } } as unknown as ActionOrder
    await journal.once(order, { run, plan: run, isPrivate: true })
    expect(written).toHaveLength(1)
    expect(written.join().includes('Ada')).toBe(!isStrict)
  },
)
