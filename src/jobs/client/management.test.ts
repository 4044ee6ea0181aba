import { describe, expect, it } from 'vitest'
import { createQueueManagement } from './management.ts'
import type { QueueManagement } from './management-api.ts'

type Use = (queues: QueueManagement) => Promise<unknown>

const WIRE = {
  message_id: 'm',
  topic: 't',
  payload: 1,
  options: { headers: { a: 'b' } },
  created_at: 5,
}
const LISTED = {
  messageId: 'm',
  topic: 't',
  payload: 1,
  headers: { a: 'b' },
  createdAt: 5,
  attempts: 2,
}

describe('queue management', () => {
  it.each<[string, Use, object, unknown, unknown]>([
    ['queue_info', (q) => q.info('q'), {}, { waiting: 1 }, { waiting: 1 }],
    [
      'queue_peek',
      (q) => q.peek('q', { limit: 3 }),
      { limit: 3 },
      [{ ...WIRE, attempts: 2 }],
      [LISTED],
    ],
    [
      'queue_dead_letters',
      (q) => q.deadLetters('q'),
      {},
      [{ message: WIRE, attempts: 2, reason: 'r', detail: 'd', died_at: 6 }],
      [{ ...LISTED, reason: 'r', detail: 'd', diedAt: 6 }],
    ],
    ['queue_delete', (q) => q.remove('q'), {}, { deleted: true }, true],
    ['queue_pause', (q) => q.pause('q'), {}, {}, undefined],
    ['queue_resume', (q) => q.resume('q'), {}, {}, undefined],
    ['queue_purge', (q) => q.purge('q'), {}, { purged: 4 }, 4],
    ['queue_redrive', (q) => q.redrive('q'), {}, { redriven: 3 }, 3],
    [
      'queue_schedule',
      (q) => q.schedule('q', 'n', { cron: '0 2 * * *', payload: 1, orderKey: 'k' }),
      { schedule_name: 'n', cron: '0 2 * * *', payload: 1, options: { order_key: 'k' } },
      { due_at: 9 },
      { dueAt: 9 },
    ],
    [
      'queue_unschedule',
      (q) => q.unschedule('q', 'n'),
      { schedule_name: 'n' },
      { unscheduled: true },
      true,
    ],
    [
      'queue_route_topic',
      (q) => q.routeTopic('a.*', 'q'),
      { topic_pattern: 'a.*' },
      { routed: true },
      true,
    ],
    [
      'queue_unroute_topic',
      (q) => q.unrouteTopic('a.*', 'q'),
      { topic_pattern: 'a.*' },
      { unrouted: true },
      true,
    ],
  ])(
    'calls %s, and passes on its answer or its error',
    async (fun, use, kwargs, answer, result) => {
      const calls: unknown[] = []
      const queues = createQueueManagement(async (options, name) => {
        calls.push([name, options.kwargs])
        return answer
      })
      expect(await use(queues)).toEqual(result)
      expect(calls).toEqual([[fun, { queue_name: 'q', ...kwargs }]])
      await expect(
        use(createQueueManagement(() => Promise.reject(new Error('down')))),
      ).rejects.toThrow('down')
    },
  )

  it('lists each queue with its problem', async () => {
    const queue = { queue_name: 'q', cluster_id: 'c', nodes: ['n'], problem: null }
    const queues = createQueueManagement(async () => [
      queue,
      { ...queue, trouble: 't' },
      { ...queue, problem: 'p', trouble: 't' },
    ])
    expect(await queues.list()).toEqual(
      [null, 't', 'p'].map((problem) => ({ name: 'q', clusterId: 'c', nodes: ['n'], problem })),
    )
  })

  it('refuses invalid arguments without asking the node', async () => {
    const queues = createQueueManagement(() => Promise.reject(new Error('asked')))
    const wrong = { nonsense: 1 } as never
    const uses: Use[] = [
      (q) => q.info(wrong),
      (q) => q.peek('q', wrong),
      (q) => q.deadLetters('q', wrong),
      (q) => q.redrive('q', wrong),
      (q) => q.schedule('q', wrong, { cron: '0 2 * * *', payload: 1 }),
      (q) => q.schedule('q', 'n', wrong),
      (q) => q.routeTopic('a', 'q', wrong),
    ]
    for (const use of uses)
      await expect(use(queues)).rejects.toMatchObject({ code: 'invalid_option' })
  })
})
