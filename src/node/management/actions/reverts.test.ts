import { describe, expect, it } from 'vitest'
import type { AuditRecord } from '../../../core/wire/index.ts'
import { withTakenBack } from '../../../observe/audit/index.ts'
import type { ManagementOrder } from '../../../observe/http-api/index.ts'
import type { PerformedAction } from './action-orders.ts'
import { type RevertsDeps, revertCommand } from './reverts.ts'

const MAILS = 'emea/mails'
const call = (action: string, id = MAILS, input = {}) => ({
  subject: 'queue',
  id,
  action,
  input,
  command: `mpreg queue ${action} ${id}`,
})

function record(id: string, action: string, more: Partial<AuditRecord> = {}): AuditRecord {
  return {
    ...{ id, at: Number(id), actor: 'ada', address: '', through: null, outcome: 'done' },
    ...{ text: `${action} of mails`, subjects: [], cluster_id: 'emea', node_id: 'elm' },
    ...{ undo: null, action: `queue.${action}`, target: MAILS, undo_call: null },
    ...more,
  }
}

const PAUSED = record('1', 'pause', { undo_call: call('resume') })

/** @param records the oldest first */
function reverting(records: readonly AuditRecord[], answer: Partial<PerformedAction> = {}) {
  const orders: unknown[] = []
  const refusals: string[] = []
  const definition = { subject: 'queue', name: 'resume', input: { to: {}, moved: {} } }
  const listed = { definition, body: { parse: () => {} } }
  const command = revertCommand({
    table: { find: (_: string, name: string) => (name === 'unknown' ? undefined : listed) },
    targets: {
      resolve: (_: string, target: string) => ({ target, name: target, cluster_id: 'emea' }),
    },
    orders: {
      async perform({ order }: { order: unknown }) {
        orders.push(order)
        return { status: 'applied', summary: 'mails delivers again', ...answer }
      },
    },
    audit: { record: async ({ text }: { text: string }) => `${refusals.push(text)}` },
    records: async () => withTakenBack(records.toReversed()),
  } as unknown as RevertsDeps)
  const revert = (id: string, more: Partial<ManagementOrder> = {}) =>
    command.run({
      ...{ params: { id }, query: {}, body: {}, actor: 'ben', address: '' },
      permissions: ['operate'],
      ...more,
    })
  return { orders, refusals, revert }
}

describe('taking back a change', () => {
  it('sends what takes it back, once for all who ask', async () => {
    const { orders, revert } = reverting([PAUSED])
    expect(await revert('1', { body: { reason: 'too early' } })).toMatchObject({
      summary: 'mails delivers again',
    })
    expect(orders).toMatchObject([
      { target: MAILS, reverts: '1', key: 'revert 1', actor: 'ben', reason: 'too early' },
    ])
  })

  it('is possible once what changed the thing since was taken back, too', async () => {
    const moved = (id: string, more: Partial<AuditRecord> = {}) =>
      record(id, 'move', { undo_call: call('resume', MAILS, { to: id }), ...more })
    const since = [moved('2'), moved('3', { reverts: '2' })]
    await expect(reverting([moved('1'), moved('2')]).revert('1')).rejects.toThrow(
      'changed it since',
    )
    await expect(reverting([moved('1'), ...since]).revert('1')).resolves.toBeDefined()
    const again = [...since, moved('4', { reverts: '3' })]
    await expect(reverting([moved('1'), ...again]).revert('1')).rejects.toThrow('changed it since')
  })

  it.each([
    ['it was taken back', [record('2', 'resume')], /ada has already undone it/],
    ['it was done again', [record('2', 'pause')], /ada has changed it since: pause of mails/],
    ['not by a refusal', [record('2', 'pause', { outcome: 'refused' })], undefined],
    [
      'not where that was another queue',
      [record('2', 'pause', { target: 'emea/other' })],
      undefined,
    ],
  ])('is refused where the thing was changed since: %s', async (_, later, why) => {
    const { orders, refusals, revert } = reverting([PAUSED, ...later])
    const answer = revert('1')
    if (why === undefined) await expect(answer).resolves.toBeDefined()
    else
      await expect(answer).rejects.toMatchObject({
        status: 409,
        message: expect.stringMatching(why),
      })
    expect([orders.length, refusals.length]).toEqual(why === undefined ? [1, 0] : [0, 1])
  })

  it('leaves alone what was done to other messages of the same queue', async () => {
    const moved = call('move', 'emea/letters', { to: 'mails', moved: '7' })
    const { revert } = reverting([record('1', 'move', { undo_call: moved }), record('2', 'move')])
    await expect(revert('1')).resolves.toBeDefined()
  })

  it('says why it cannot be', async () => {
    const { revert } = reverting([
      record('1', 'purge'),
      record('2', 'apply', { undo: 'mpreg queue resume mails' }),
      record('3', 'pause', { undo_call: call('unknown') }),
      record('4', 'pause', { outcome: 'refused' }),
    ])
    for (const [id, status, message] of [
      ['1', 409, 'it cannot be undone'],
      ['2', 409, 'only this command undoes it: mpreg queue resume mails'],
      ['3', 409, 'this node has no action queue unknown'],
      ['4', 409, 'it was refused'],
      ['5', 404, 'no reachable node has a recent record 5'],
    ] as const)
      await expect(revert(id)).rejects.toMatchObject({
        status,
        message: expect.stringContaining(message),
      })
  })

  it('is refused where it changes nothing, or two people ask at once', async () => {
    await expect(reverting([PAUSED], { is_repeated: true }).revert('1')).rejects.toMatchObject({
      status: 409,
    })
    await expect(reverting([PAUSED], { status: 'unchanged' }).revert('1')).rejects.toMatchObject({
      message: expect.stringContaining('nothing left to undo'),
    })
  })

  it('takes no input of the action', async () => {
    await expect(reverting([PAUSED]).revert('1', { body: { to: 'mine' } })).rejects.toMatchObject({
      status: 400,
    })
  })
})
