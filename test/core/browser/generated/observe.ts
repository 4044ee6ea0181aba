/**
 * Runs programs as an application would, and returns all that it has seen. It imports no code of
 * MPREG, so that it can be given a client in a browser.
 */
import type { Client, RunContext, Step } from '../../../../src/index.ts'
import type { Part, Program, Thrown } from './programs.ts'

export interface Observation {
  /** Each attempt of a step, job or cleanup, sorted by name. */
  readonly effects: string[]
  /** What the methods of the run's handle have answered, in order. */
  readonly answers: unknown[]
}

interface Input {
  readonly program: string
  /** The names of the steps that lead from the program's run to this one. */
  readonly path: string
  readonly part: Part
  readonly generations?: number
  readonly signals?: string
  readonly waitsFor?: string
}

/** A run that takes this long is reported as stuck. */
const PATIENCE_MS = 120_000
const AT_ONCE = 50
const GENERATED_ID = /\b[0-9A-HJKMNP-TV-Z]{26}\b/g

export function errorOf(thrown: Thrown): Error {
  const { isWrapped, ...facts } = thrown
  const ms = 'retryAfterMs' in thrown ? thrown.retryAfterMs : undefined
  const error = Object.assign(
    new RangeError('refused'),
    facts,
    ms && { headers: { 'retry-after-ms': `${ms}` } },
  )
  return isWrapped ? new Error('wrapped', { cause: error }) : error
}

/** The node must have a function `refuse`, which throws {@link errorOf} of its argument. */
export async function observe(
  client: Client,
  programs: readonly Program[],
  patienceMs = PATIENCE_MS,
): Promise<Observation[]> {
  const application = new Application(client, patienceMs)
  await application.serve()
  const observations: Observation[] = []
  const waiting = programs.entries()
  const work = async () => {
    for (const [at, program] of waiting) observations[at] = await application.play(program)
  }
  await Promise.all(Array.from({ length: AT_ONCE }, work))
  return observations
}

/** Describes an error with its causes. */
function described(error: unknown): unknown[] {
  if (error === undefined) return []
  const { cause, code = null, message, name } = error as Error & { code?: unknown }
  return [[name, message.replace(GENERATED_ID, 'ID'), code], ...described(cause)]
}

class Application {
  readonly #client: Client
  readonly #patienceMs: number
  readonly #effects = new Map<string, string[]>()
  readonly #retried = new Set<string>()
  /** It is called when a program's run is about to wait for its approval. */
  readonly #onWaiting = new Map<string, () => void>()

  constructor(client: Client, patienceMs: number) {
    this.#client = client
    this.#patienceMs = patienceMs
  }

  async serve(): Promise<void> {
    const client = this.#client
    await client.declareQueue('work', { maxRetries: 1 })
    client.consume<Input>(
      'work',
      ({ attempt, payload }) => this.#attempt(payload, payload.part, attempt),
      {
        concurrency: AT_ONCE,
        retryDelaySeconds: 0,
        onError() {},
      },
    )
    const options = { concurrency: 10 * AT_ONCE, queue: { maxOpenPerKey: 1 }, onError() {} }
    await client.workflow('program', (run, input: Input) => this.#run(run, input), options).ready
  }

  async play({ approval, generations, id, isCancelled, part }: Program): Promise<Observation> {
    const effects: string[] = []
    const answers: unknown[] = []
    this.#effects.set(id, effects)
    const input: Input = { program: id, path: '', part, generations }
    const isWaiting = new Promise<'waiting'>((resolve) =>
      this.#onWaiting.set(id, () => resolve('waiting')),
    )
    const run = await this.#client.workflows.start('program', input, { id, fairKey: id })
    const approve = async (by: string) => answers.push(await run.signal('approval', by))
    const ending = () =>
      run.result({ timeoutMs: this.#patienceMs }).then(
        (result) => ({ result }),
        (error: Error) => (error.name.includes('Timeout') ? 'stuck' : { error: described(error) }),
      )

    let end = await Promise.race([isWaiting, ending()])
    if (end !== 'waiting' && end !== 'stuck') {
      answers.push(end)
      if (approval === 'after a failure') await approve('early')
      this.#retried.add(id)
      answers.push(await run.retry().catch(() => 'not retryable'))
      end = await Promise.race([isWaiting, ending()])
    }
    if (end === 'waiting') {
      if (isCancelled && approval !== 'after a failure') answers.push(await run.cancel())
      // An approval that the failed run has kept may have completed it by now.
      else await run.signal('approval', 'late')
      end = await ending()
    }
    answers.push(end)
    await approve('too late')
    return { effects: effects.toSorted(), answers }
  }

  async #run(run: RunContext, input: Input): Promise<unknown> {
    const { generations, part, program, signals, waitsFor } = input
    const draft = waitsFor && (await run.waitFor(waitsFor))
    const send = () => this.#client.workflows.get('program', `${signals}`).signal('draft', 'text')
    if (signals) await run.step('send', send, { retries: 1_000, retryDelayMs: 20 })
    const value = await this.#part(run, input, part)
    if (generations === undefined) return [draft, value]
    if (generations > 0)
      return run.continueAsNew({ ...input, path: 'next', generations: generations - 1 })
    // The application reacts once this step is stored, so a cancellation cannot interrupt it.
    await run.step('ask', () => this.#note(input, 'ask'))
    const approval = run.waitFor('approval')
    this.#onWaiting.get(program)?.()
    return [value, await approval]
  }

  async #part(run: RunContext, input: Input, part: Part): Promise<unknown> {
    const { name } = part
    const [first, second] = ('parts' in part ? part.parts : []) as [Part, Part]
    const inner = (one: Part) => this.#part(run, input, one)
    const child = (step: string, one: Part, more?: object) => {
      const path = `${input.path}-${step}`
      const options = { id: input.program + path, fairKey: input.program }
      return run.child(
        step,
        'program',
        { program: input.program, path, part: one, ...more },
        options,
      )
    }
    const quickly = { retries: 1, retryDelayMs: 0 }
    switch (part.kind) {
      case 'step': {
        const limit = part.hasLimit && {
          limit: { name: `${input.program}-${name}`, concurrency: 1 },
        }
        const options = { ...quickly, retries: part.retries, ...limit }
        return run.step(name, ({ attempt }) => this.#attempt(input, part, attempt), options)
      }
      case 'outer': {
        const work = async ({ attempt }: Step) => [
          await inner(first),
          await inner(second),
          this.#attempt(input, part, attempt),
        ]
        return run.step(name, work, quickly)
      }
      case 'job':
        return run.job(name, 'work', { ...input, part })
      case 'call': {
        // A function cannot count its attempts, so its status must not ask for a free retry.
        const thrown = part.failures === 0 ? null : { ...part.thrown, retryAfterMs: 0 }
        return run.callWith(quickly, name, 'refuse', thrown)
      }
      case 'outage':
        return run.step(
          name,
          () => this.#retried.has(input.program) || Promise.reject(new Error('down')),
          { retries: 0 },
        )
      case 'sleep':
        return run.sleep(name, 5)
      case 'timeout':
        return run.waitFor('nothing', { step: name, timeoutMs: 0 })
      case 'race':
        return run.race({
          quick: (own) => own.step(name, () => this.#note(input, name)),
          slow: (own) => own.sleep(`${name} sleep`, 3_600_000),
        })
      case 'patched':
        return run.patched(name)
      case 'output':
        return run.step(name, ({ output }) => output.write(name))
      case 'throw':
        throw errorOf(part.thrown)
      case 'child':
        return child(name, first)
      case 'siblings': {
        const reviewer = child(`${name}a`, first, { waitsFor: 'draft' })
        const signals = `${input.program}${input.path}-${name}a`
        return settled([reviewer, child(`${name}b`, second, { signals })])
      }
      case 'sequence':
        return [await inner(first), await inner(second)]
      case 'allSettled':
        return settled([inner(first), inner(second)])
      case 'catch':
        return inner(first).catch(async (error: unknown) => [described(error), await inner(second)])
      case 'finally':
        return inner(first).finally(() => inner(second))
    }
  }

  #attempt(input: Input, part: Part, attempt: number): string {
    this.#note(input, `${part.name} attempt ${attempt}`)
    if ('failures' in part && attempt <= part.failures) throw errorOf(part.thrown)
    return `${part.name} in attempt ${attempt}`
  }

  #note({ path, program }: Input, effect: string): void {
    this.#effects.get(program)?.push(`${path}/${effect}`)
  }
}

async function settled(all: readonly Promise<unknown>[]): Promise<unknown[]> {
  const ends = await Promise.allSettled(all)
  return ends.map((end) => ('value' in end ? end.value : described(end.reason)))
}
