import { memberAt } from '../../../core/base/index.ts'
import type { Stage } from './stage.ts'

export async function showQueue(stage: Stage): Promise<void> {
  const node = await stage.node({ enableDefaultQueue: true })
  const client = await stage.client(node)
  const ask = (fun: string, kwargs: Readonly<Record<string, unknown>>) =>
    client.callWith({ kwargs: { queue_name: 'work', ...kwargs } }, fun)
  await ask('queue_create', {})
  const sent = await ask('queue_send', { payload: { job: 1 } })
  stage.shows('queue_send(work, {"job":1})', memberAt(sent, 'success'), true)
  const [message] = (await ask('queue_receive', { subscriber_id: 'demo' })) as unknown[]
  stage.shows('queue_receive(work)', memberAt(message, 'payload'), { job: 1 })
  const message_id = memberAt(message, 'message_id')
  stage.shows(
    'queue_ack(work)',
    memberAt(await ask('queue_ack', { message_id, subscriber_id: 'demo' }), 'acknowledged'),
    true,
  )
  stage.shows(
    'queue_receive(work), once more',
    await ask('queue_receive', { subscriber_id: 'demo' }),
    [],
  )
}
