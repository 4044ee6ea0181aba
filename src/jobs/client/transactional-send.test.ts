import { describe, expect, it, vi } from 'vitest'
import { QueueSender } from './queue-sender.ts'

const PREPARED = { queue_id: 'id', row: '{}', error_message: null }
const ALLOWED = JSON.stringify({ isAllowed: { send_prepared: true }, transactionId: '7' })
const inserted = (outcome: string) => JSON.stringify({ id: 'm', outcome })

function send(prepared: object, answers: (string | null)[]) {
  const query = vi.fn(async (_text: string, _values: string[]) => ({
    rows: answers.splice(0, 1).map((answer) => ({ answer })),
  }))
  const sender = new QueueSender(
    async (_, fun) => fun === 'queue_prepare_send' && { ...PREPARED, ...prepared },
  )
  return { query, sent: sender.send('q', 1, { transaction: { query } }) }
}

describe('a message in a transaction', () => {
  it('is inserted as the node prepared it', async () => {
    const { query, sent } = send({}, [ALLOWED, inserted('added')])
    expect(await sent).toBe('m')
    expect(query.mock.calls.map(([, values]) => values)).toEqual([[], ['7', '7', '', 'id', '{}']])
  })

  it.each<[string, object, (string | null)[]]>([
    ['it is full', { error_message: 'it is full' }, []],
    ['does not keep it in PostgreSQL', { queue_id: null }, []],
    ['its node does not keep it', { row: null }, []],
    ['no node uses that database', {}, []],
    ['may not send to queue q', {}, ['{"isAllowed":{"send_prepared":false}}']],
    ['outside a transaction, so nothing was sent', {}, [ALLOWED, 'outside']],
    ['is in another database', {}, [ALLOWED, null]],
    ['Duplicate message', {}, [ALLOWED, inserted('duplicate')]],
    ['still has a message with the id m', {}, [ALLOWED, inserted('id_taken')]],
  ])('is refused with the reason "%s"', async (reason, prepared, answers) => {
    await expect(send(prepared, answers).sent).rejects.toThrow(reason)
  })
})
