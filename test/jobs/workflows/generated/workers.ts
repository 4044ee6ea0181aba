/** Starts the workers of generated programs, and notes what the programs do. */

import type { RunContext, Step } from '../../../../src/index.ts'
import type { StepRecord } from '../../../../src/jobs/wire/index.ts'
import { FaultyClient } from './faulty-client.ts'
import type { HookWatch } from './hook-watch.ts'
import { type Attempt, chunkOf, noteFirst, type Observations } from './observations.ts'
import type { Work } from './programs.ts'
import { compile, type Input, type Inside } from './source.ts'
import { pause, type World } from './worlds.ts'

export const VISIBILITY_SECONDS = 6

export const WORKFLOW = 'generated'

export interface GeneratedWorker {
  readonly client: FaultyClient
  readonly release: number
  readonly ready: Promise<unknown>
  stop(): Promise<unknown>
}

export interface WorkerOptions {
  readonly index: number
  readonly release: number
  readonly limit: number | undefined
  readonly hooks?: HookWatch | undefined
}

export function startWorker(
  world: World,
  observations: Observations,
  { hooks, index, limit, release }: WorkerOptions,
): GeneratedWorker {
  const client = new FaultyClient(world, index)
  client.beforeCompletion = (id) => observations.of(id).onCompletion?.()
  hooks?.watch(client)
  const now = world.env.clock.monotonic
  client.onAnswer = (fun, kwargs, answer) => {
    const seen = observations.of(`${kwargs.job_id ?? kwargs.message_id}`)
    const { extended, is_held: isHeld, stored } = (answer ?? {}) as Record<string, unknown>
    if ([extended, isHeld, stored].includes(false)) seen.losers.add(client)
    if (!['queue_job_step', 'queue_job_answer'].includes(`${fun}`) || stored !== true) return
    for (const record of JSON.parse(`${kwargs.records}`) as StepRecord[]) {
      const { attempt, error, generation = 0, name, state } = record
      if (state !== 'waiting') observations.outcomes++
      // A record that only says that an attempt has begun does not keep it from running again.
      if (state !== 'waiting' || attempt === undefined || error !== undefined)
        noteFirst(seen.generation(generation).storedMs, `${name} ${attempt}`, now())
    }
  }

  const define = (run: RunContext, text: string) => {
    const input = JSON.parse(text) as Input
    const { generation = 0, part } = input
    const seen = observations.of(run.id)
    hooks?.begins(run.id)
    seen.beginning ??= { workflow: WORKFLOW, input, atMs: now() }
    const work =
      (given: Work, branch?: unknown, inside?: Inside) => async (step: Step, name: string) => {
        if (!client.isAlive) return new Promise(() => {})
        const attempt: Attempt = {
          step: name,
          attempt: step.attempt,
          work: given,
          worker: client,
          startedMs: now(),
        }
        seen.generation(generation).attempts.push(attempt)
        try {
          if (given.writes) await step.output.write(chunkOf(generation, attempt))
          if (given.saves) await save(step as never, attempt, observations)
          if (inside === undefined) return await perform(client, given, step)
          attempt.isWaiting = true
          const value = await inside(branch)
          attempt.isWaiting = false
          await perform(client, given, step)
          return [value]
        } finally {
          attempt.endedMs = now()
        }
      }
    const next = JSON.stringify({ ...input, generation: generation + 1 })
    const started = (promise: unknown) => promise
    const library = { self: WORKFLOW, release, generation, next, work, started }
    return compile(part)(observed(run, { observations, generation, now, hooks }), library)
  }
  const worker = client.workflow(WORKFLOW, define, {
    concurrency: 100,
    queue: {
      defaultVisibilityTimeoutSeconds: VISIBILITY_SECONDS,
      ...(limit && { maxOpenPerKey: limit, strictTurns: false }),
    },
    onError() {},
  })
  // A worker that is stopped before its queue is declared never becomes ready.
  worker.ready.catch(() => {})
  return { client, release, ready: worker.ready, stop: () => worker.stop() }
}

async function save(
  step: { readonly checkpoint: number; saveCheckpoint(value: number): Promise<void> },
  attempt: Attempt,
  observations: Observations,
): Promise<void> {
  attempt.checkpoint = step.checkpoint
  attempt.saves = []
  while (attempt.saves.length < Number(attempt.work.saves)) {
    const saved = { value: ++observations.checkpoints }
    attempt.saves.push(saved)
    await step.saveCheckpoint(saved.value)
    Object.assign(saved, { storedMs: attempt.worker.env.clock.monotonic() })
  }
}

export async function perform(
  { env }: FaultyClient,
  { failures, isAbortable, ms }: Work,
  step: Pick<Step, 'attempt' | 'signal'>,
): Promise<string> {
  const { promise: aborted, reject } = Promise.withResolvers<never>()
  if (isAbortable) step.signal.addEventListener('abort', () => reject(step.signal.reason))
  await Promise.race([ms > 0 && pause(env, ms), aborted])
  if (step.attempt <= failures) throw new Error('broken')
  return 'done'
}

interface Observer {
  readonly observations: Observations
  readonly generation: number
  readonly hooks?: HookWatch | undefined
  now(): number
}

/** Notes what the function asks for and what it gets, and tells each step its name. */
export function observed(run: RunContext, observer: Observer): unknown {
  const { generation, now, observations } = observer
  const seen = observations.of(run.id)
  const { begunMs, denied, endedMs } = seen.generation(generation)
  function timed(given: string, promise: Promise<unknown>): Promise<unknown> {
    const name = given.toWellFormed()
    noteFirst(begunMs, name, now())
    const ended = promise.finally(() => noteFirst(endedMs, name, now()))
    ended.catch(() => {})
    return ended
  }
  function received(got: unknown): void {
    if (got === undefined) seen.onTimeout?.()
    else seen.received.add(typeof got === 'string' ? got : (got as { value: string }).value)
  }
  const within = (define: (run: unknown) => unknown) => (branch: RunContext) =>
    define(observed(branch, observer))
  return {
    ...run,
    step: (name: string, work: (step: Step, name: string) => unknown, options: object) =>
      run.step(
        name,
        (step) => {
          observer.hooks?.begins(run.id, { name: name.toWellFormed(), attempt: step.attempt })
          return work(step, name.toWellFormed())
        },
        options,
      ),
    callWith(...[options, name, ...call]: Parameters<RunContext['callWith']>) {
      observer.hooks?.remoteSteps.add(`${run.id} ${name.toWellFormed()}`)
      return run.callWith(options, name, ...call)
    },
    sleep: (name: string, ms: number) => timed(name, run.sleep(name, ms)),
    waitFor(signal: string, options: { step: string }) {
      const wait = timed(options.step, run.waitFor(signal, options))
      wait.then(received, () => {})
      return wait
    },
    answer(request: string, handle: () => unknown, options: { step: string }) {
      const noting = (input: unknown) => seen.handled.add(`${input}`) && handle()
      const answering = run.answer(request, noting, options)
      answering.then(
        (got) => got && seen.answers.set(`${got.input}`, got.result),
        () => {},
      )
      return answering
    },
    child(name: string, workflow: string, text: string, options: object) {
      const { path } = JSON.parse(text) as Input
      noteFirst(observations.askedMs, path, now())
      if (run.isCancelled) observations.cleanupChildren.add(path)
      return run.child(name, workflow, text, options)
    },
    patched(change: string) {
      const isPatched = run.patched(change)
      if (!isPatched) denied.add(change.toWellFormed())
      return isPatched
    },
    race: (defines: Record<string, (run: unknown) => unknown>) =>
      run.race(
        Object.fromEntries(Object.entries(defines).map(([name, one]) => [name, within(one)])),
      ),
    shield: (define: (run: unknown) => unknown) => run.shield(within(define)),
  }
}
