import { expect, it } from 'vitest'
import { createVirtualEnv } from '../base/index.ts'
import type { PollFrame } from '../wire/index.ts'
import { HttpPolls } from './http-polls.ts'

const TRAVEL_MS = 20

/** A page follows jobs, whose versions are numbers, behind a host that ends long requests. */
function setUp(seed: number, hostLimitMs: number, readMs: number[] = []) {
  const env = createVirtualEnv({ seed })
  const pause = (ms: number) => new Promise<void>((resolve) => env.timers.after(ms, resolve))
  const [versions, shown] = [[] as number[], [] as number[]]
  const seen = { cuts: 0, mostOpen: 0, reads: 0, requests: 0 }
  const open = new Set<AbortSignal>()
  const answerOf = ({ cmds: [{ kwargs }] }: PollFrame, isDue: boolean) => {
    const version = versions[kwargs.job as number]
    return isDue || version !== kwargs.version ? `${version}` : null
  }
  const polls = new HttpPolls(env, async (frames, waitMs, signal) => {
    seen.requests++
    seen.reads += frames.length
    seen.mostOpen = Math.max(
      seen.mostOpen,
      [...open.add(signal)].filter((one) => !one.aborted).length,
    )
    try {
      for (let ms = TRAVEL_MS; ms < hostLimitMs; ms += TRAVEL_MS) {
        await pause(TRAVEL_MS)
        signal.throwIfAborted()
        const answers = frames.map((frame) =>
          ms < (readMs[frame.cmds[0].kwargs.job as number] ?? 0)
            ? null
            : answerOf(frame, waitMs === 0),
        )
        if (ms >= waitMs || answers.some(Boolean)) return answers
      }
      seen.cuts++
      throw new Error('504')
    } finally {
      open.delete(signal)
    }
  })
  async function follow(): Promise<never> {
    const job = versions.push(0) - 1
    for (;;) {
      const kwargs = { job, version: shown[job], wait_seconds: 20 }
      shown[job] = Number(await polls.add({ cmds: [{ fun: 'queue_job_output', kwargs }] }))
    }
  }
  const change = (job: number) => versions.splice(job, 1, (versions[job] ?? 0) + 1)
  return { change, env, follow, seen, shown, versions }
}

it.for([3_000, 10_000, 15_000, 60_000])(
  'shows each change promptly, and then idles on one request, if the host allows %i ms',
  async (hostLimitMs) => {
    const { change, env, follow, seen, shown, versions } = setUp(hostLimitMs, hostLimitMs)
    while (versions.length < 30) {
      if (versions.length === 0 || env.random.int(2) === 0) void follow()
      else change(env.random.int(versions.length))
      await env.advance(400)
      expect(shown).toEqual(versions)
      await env.advance(env.random.int(3) * env.random.int(1_000))
    }
    await env.advance(21_000)
    Object.assign(seen, { mostOpen: 0, requests: 0 })
    await env.advance(60_000)
    expect(seen.mostOpen).toBe(1)
    expect(seen.requests).toBeLessThanOrEqual(6 + 60_000 / (0.7 * hostLimitMs))
    expect(seen.cuts).toBe(hostLimitMs < 20_000 ? 1 : 0)
  },
)

it('does not read the idle jobs again for each chunk of a stream', async () => {
  const { change, env, follow, seen } = setUp(1, 60_000)
  for (let job = 0; job < 30; job++) void follow()
  await env.advance(5_000)
  seen.reads = 0
  for (let chunk = 0; chunk < 300; chunk++) {
    change(0)
    await env.advance(100)
  }
  expect(seen.reads).toBeLessThan(300 + 5 * 30)
})

it('shows a job that is slow to read beside a fast stream', async () => {
  const { change, env, follow, shown } = setUp(1, 60_000, [0, 100])
  env.timers.every(10, () => change(0))
  void Promise.all([follow(), follow()])
  await env.advance(400)
  expect(shown[1]).toBe(0)
})

it('gives each job a turn if they do not fit one request', async () => {
  const { change, env, follow, shown, versions } = setUp(1, 60_000)
  for (let job = 0; job < 150; job++) void follow()
  for (const job of [149, 0, 120, 60]) {
    change(job)
    await env.advance(4_000)
    expect(shown).toEqual(versions)
  }
})

it('fails the polls of a request that fails at once', async () => {
  const { env, follow } = setUp(1, 100)
  const failure = follow().catch((error: Error) => error.message)
  await env.advance(200)
  expect(await failure).toBe('504')
})
