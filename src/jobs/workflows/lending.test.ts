import { describe, expect, it } from 'vitest'
import { LENDERS_SIGNAL, RUN_ANCESTORS_HEADER } from '../wire/browser.ts'
import { History } from './history.ts'
import { Lending } from './lending.ts'
import type { RunStore } from './run-store.ts'

const PARENT = { queue_name: 'workflow.parent', job_id: 'p', fair_key: 'south', is_firm: true }

function setUp(headers: Record<string, string> = {}, fairKey?: string) {
  const history = new History(undefined)
  const message = { queue: 'workflow.middle', messageId: 'm', headers }
  const store = { fairKey, history, message } as unknown as RunStore
  const offer = (relay: string, lenders: object[]) =>
    history.addSignal(JSON.stringify({ name: LENDERS_SIGNAL, at: 0, value: { relay, lenders } }))
  return { history, offer, store }
}

describe('the offer to a child', () => {
  it.each([
    ['is firm if the run cannot go on without the child', false],
    ['is not firm if the child is detached', true],
  ])('%s, also for ancestors that have no id', (_, isDetached) => {
    const { store } = setUp({ [RUN_ANCESTORS_HEADER]: '["workflow.parent","south"]' }, 'north')
    const lending = new Lending(store, isDetached)
    lending.isAwaited = true
    expect(lending.dueOffer({}, true)?.lenders).toEqual([
      { ...PARENT, job_id: null, is_firm: !isDetached },
      { queue_name: 'workflow.middle', job_id: 'm', fair_key: 'north', is_firm: !isDetached },
    ])
  })

  it('loses the lenders of a parent that has withdrawn them, and keeps those of others', () => {
    const { history, offer, store } = setUp()
    const other = { ...PARENT, job_id: 'other' }
    const lending = new Lending(store, false)
    offer('first', [PARENT])
    offer('second', [other])
    const before = lending.dueOffer({}, true)
    expect(before?.lenders).toEqual([PARENT, other])
    offer('first', [])
    expect(lending.dueOffer({ lent: before?.lent }, true)?.lenders).toEqual([other])
    // The next generation needs neither the withdrawn offer nor its withdrawal.
    expect(history.spentSignals()).toEqual([0, 2])
  })
})
