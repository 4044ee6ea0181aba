import { describe, expect, it, vi } from 'vitest'
import { createQueues, type Queue } from '../../../../../test/support/queues.ts'
import { createVirtualEnv } from '../../../../core/base/index.ts'
import { TopicExchange } from '../../../../core/pubsub/index.ts'
import { RawJson } from '../../../../core/wire/index.ts'
import { QUEUES_PRESETS } from '../../front/config.ts'
import { MergeClaims } from './claims.ts'
import { type MoveRequest, QueueTransfer } from './queue-transfer.ts'

const YEARLY = {
  name: 'yearly',
  cron: '0 0 1 6 *',
  time_zone: 'UTC',
  topic: 't',
  payload: 'null',
  delivery_guarantee: 'at_least_once',
  options: {},
} as const

/** A queue with one message, or none, that moves to a node which answers as it is told. */
async function setUp(
  answer: (kind: string, tries: number) => unknown,
  { isEmpty = false, isResumed = false, isImport = false } = {},
) {
  const env = createVirtualEnv({ seed: 1 })
  const exchange = new TopicExchange(env, {
    backlog: { bytesMax: 1_000, retentionSeconds: 10, messagesPerTopicMax: 10 },
    subscriptionsPerOwnerMax: 2,
  })
  const queues = createQueues({ env, exchange }, QUEUES_PRESETS.reliable)
  const claims = new MergeClaims(env, () => undefined)
  queues.create('jobs')
  await claims.claim('jobs')
  if (isImport) claims.setOwner('jobs', 'a')
  if (!isEmpty) queues.send('jobs', 't', 1)
  queues.local.schedule('jobs', YEARLY)
  const asked: string[] = []
  const requests: MoveRequest[] = []
  const move = new QueueTransfer(
    {
      env,
      fabric: {
        nodeId: 'b',
        nodeProblem: () => undefined,
      },
      queues: queues.local,
      claims,
      ask(_node, request) {
        const { kind } = request
        requests.push(request as MoveRequest)
        asked.push(kind)
        return Promise.resolve(answer(kind, asked.filter((one) => one === kind).length))
      },
      announce() {},
      follow: () => () => undefined,
      bytesMax: 1_000,
    },
    queues.get('jobs') as Queue,
    'a',
    true,
    isResumed,
    new AbortController().signal,
  )
  return { asked, claims, env, move, queues, requests }
}

describe('a queue that moves to another node', () => {
  it('asks again where a node on the way could not pass on the answer', async () => {
    const lost = { error: 'fabric_forward_failed' }
    const { asked, env, move, queues } = await setUp((_kind, tries) =>
      tries === 1 ? lost : 'done',
    )
    await env.advance(10_000)
    await move.done
    expect(asked).toEqual(['begin', 'begin', 'jobs', 'jobs', 'messages', 'messages', 'end'])
    expect(queues.get('jobs')).toBeUndefined()
  })

  it('delivers nothing when the import of a queue that was set aside is abandoned', async () => {
    const { claims, env, move, queues } = await setUp(() => undefined, { isImport: true })
    await env.advance(130_000)
    await move.done
    expect(await queues.get('jobs')?.receive({ subscriberId: 'w' })).toEqual([])
    expect(claims.of('jobs')?.isForced).toBeUndefined()
  })

  it('loses no message that it accepts while its last jobs leave', async () => {
    const { asked, env, move, queues } = await setUp(() => 'done', { isEmpty: true })
    const queue = queues.get('jobs') as Queue
    const moves = queue.moves as NonNullable<Queue['moves']>
    const remainingJobs = moves.remainingJobs.bind(moves)
    let isHidden: boolean | undefined
    // This stands for a sender that has found the queue a moment earlier.
    vi.spyOn(moves, 'remainingJobs').mockImplementationOnce((bytesMax) => {
      isHidden = queues.get('jobs') === undefined
      void queue.enqueue({
        topic: 't',
        payload: new RawJson('1'),
        guarantee: 'at_least_once',
        options: {},
      })
      return remainingJobs(bytesMax)
    })
    await env.advance(1_000)
    await move.done
    expect([isHidden, asked]).toEqual([true, ['begin', 'jobs', 'messages', 'end']])
  })

  it.each([true, false])(
    'keeps its schedules if a resumed move is refused (empty: %s)',
    async (isEmpty) => {
      const { env, move, queues } = await setUp(() => 'no_queue', { isEmpty, isResumed: true })
      await env.advance(1_000)
      await move.done
      expect(queues.local.schedulesOf('jobs')).toMatchObject([{ name: 'yearly' }])
    },
  )

  describe.each(['during', 'after'])(
    'with a schedule and a route added %s its first request',
    (when) => {
      async function moveWith(answerToMessages: string) {
        const ready = Promise.withResolvers<void>()
        const addLate = () => {
          queues.local.schedule('jobs', { ...YEARLY, name: 'late' })
          queues.local.schedule('jobs', { ...YEARLY, topic: 'changed' })
          queues.local.route('jobs', { pattern: 'late.#' })
        }
        const { env, move, queues, requests } = await setUp(async (kind, tries) => {
          await ready.promise
          if (when === 'during' && kind === 'begin' && tries === 1) addLate()
          return kind === 'messages' ? answerToMessages : 'done'
        })
        const moves = queues.get('jobs')?.moves as NonNullable<Queue['moves']>
        if (when === 'after')
          vi.spyOn(moves, 'senderKeys').mockImplementationOnce(() => {
            addLate()
            return []
          })
        ready.resolve()
        await env.advance(1_000)
        await move.done
        return { queues, requests }
      }

      it('keeps them if the move is refused', async () => {
        const { routes, schedules } = (await moveWith('no_queue')).queues.local.sourcesOf('jobs')
        expect(routes).toMatchObject([{ pattern: 'late.#' }])
        expect(schedules.map(({ name, topic }) => `${name} ${topic}`).sort()).toEqual([
          'late t',
          'yearly changed',
        ])
      })

      it('hands them over if the move succeeds', async () => {
        const requests = (await moveWith('done')).requests.filter(({ kind }) => kind !== 'jobs')
        expect(requests.map(({ kind }) => kind)).toEqual(['begin', 'begin', 'messages', 'end'])
        const { routes, schedules } = (requests[1] as MoveRequest & { kind: 'begin' }).sources
        expect([requests[1], routes]).toMatchObject([{ is_update: true }, [{ pattern: 'late.#' }]])
        expect(schedules.map(({ name, topic }) => `${name} ${topic}`).sort()).toEqual([
          'late t',
          'yearly changed',
        ])
      })
    },
  )

  it('delivers again after two minutes without an answer', async () => {
    const { env, move, queues } = await setUp(() => undefined)
    await env.advance(60_000)
    expect(move.held).toMatchObject({ name: 'jobs', owner: 'a', waiting: 1 })
    expect(queues.get('jobs')?.moves?.isLeaving).toBe(true)
    await env.advance(70_000)
    await move.done
    expect(queues.get('jobs')?.moves?.isLeaving).toBe(false)
  })
})
