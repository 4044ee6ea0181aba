import { expect, it } from 'vitest'
import type { Clock } from '../../../../core/base/index.ts'
import type { ReceivedQueueMessage } from '../../../wire/index.ts'
import type { MessageMeters } from '../../front/counts/message-meters.ts'
import { TakenMessages } from './taken-messages.ts'

it('knows for how long a message has been held, but only for the delivery that it has made', () => {
  let nowMs = 500
  const meters = { delivered() {} } as unknown as MessageMeters
  const taken = new TakenMessages({ monotonic: () => nowMs } as Clock, meters, 'mails')
  const message = { message_id: 'm', attempt: 1, token: 'first', options: {} }
  taken.delivered(message as ReceivedQueueMessage, 'mailer')
  nowMs += 12_000
  const heldMs = (id: string, attempt: number, token?: string) =>
    taken.heldMs({ id, consumer: 'mailer', attempt, token })
  expect([heldMs('m', 1, 'first'), heldMs('m', 1)]).toEqual([12_000, 12_000])
  expect([heldMs('m', 1, 'later'), heldMs('m', 2), heldMs('other', 1)]).toEqual([0, 0, 0])
})
