/** Prints the parts of a program as TypeScript, and compiles that text. */
import { type Child, EVENT, type Part, REQUEST, type Work } from './programs.ts'

/** The input of a run. It travels as JSON text, because some of its names are not well formed. */
export interface Input {
  readonly part: Part
  readonly generation?: number
  readonly key?: string | undefined
  /** The number of its program, followed by the numbers of the steps that lead to this child. */
  readonly path?: string | undefined
  /** Whether a parent waits for the run. */
  readonly isAwaited?: boolean
}

export function inputOfChild({ detached, key, parts: [part], path }: Child): string {
  return JSON.stringify({ part, key, path, isAwaited: detached !== 'left' } satisfies Input)
}

/** What a step does before its own work. It gets the run or the branch of that step. */
export type Inside = (run: unknown) => Promise<unknown>

/** What a program can use besides its run. The interpreter has its own version of each. */
export interface Library {
  /** The name of the workflow. */
  readonly self: string
  /** Release 2 adds the calls of `patched`, and release 3 removes them with their old paths. */
  readonly release: number
  readonly generation: number
  /** The input of the next generation. */
  readonly next: string
  work(work: Work, run?: unknown, inside?: Inside): unknown
  /** Returns the promise of a branch that is awaited later. */
  started(promise: Promise<unknown>): unknown
}

/** The text that is printed is also the one that runs. */
export function compile(part: Part): (run: unknown, library: Library) => Promise<unknown> {
  const source = `const helper = async () => {}
    const reason = (error) => error.code === 'cancelled' ? 'cancelled' : error.message
    const settled = (all) => all.map((one) => 'value' in one ? one.value : reason(one.reason))
    return (${printProgram(part)})(run)`
  return new Function('run', '{ self, release, generation, next, work, started }', source) as never
}

export function printProgram(part: Part): string {
  return `async (run) => ${expression(part, '', 0)}`
}

/** @param suffix The code that adds the counters of the enclosing loops to a name. */
function expression(part: Part, suffix: string, depth: number): string {
  const name = JSON.stringify(part.name) + suffix
  switch (part.kind) {
    case 'step':
      return `run.step(${name}, work(${JSON.stringify(part.work)}), { retries: 1, retryDelayMs: ${part.retryDelayMs}${part.work.saves ? ', checkpoint: 0' : ''} })`
    case 'call':
      return `run.callWith({ retries: Infinity, retryDelayMs: 200 }, ${name}, 'echo', 'called')`
    case 'job':
      return `run.job(${name}, '${part.queue}', { run: run.id, generation, name: ${name}, work: ${JSON.stringify(part.work)} })`
    case 'child': {
      const { detached, id, key, timeoutMs } = part
      const options = JSON.stringify({ fairKey: key, id, detached: detached && true, timeoutMs })
      const child = `run.child(${name}, self, ${JSON.stringify(inputOfChild(part))}, ${options})`
      return detached === 'left' ? `Promise.resolve(void ${child}.catch(() => {}))` : child
    }
    case 'nothing':
      return 'Promise.resolve()'
    case 'sleep':
      return `run.sleep(${name}, ${part.ms})`
    case 'wait': {
      const signals = JSON.stringify(part.signals.length === 1 ? part.signals[0] : part.signals)
      return `run.waitFor(${signals}, { step: ${name}, timeoutMs: ${part.timeoutMs} })`
    }
    case 'now':
    case 'uuid':
      return `run.${part.kind}(${name})`
    case 'throw':
      return `Promise.reject(new Error('a mistake'))`
    case 'helpers':
      return `(async () => { for (let i = 0; i < ${part.count}; i++) await helper() })()`
    default:
      return composite(part, suffix, depth)
  }
}

function composite(part: Extract<Part, { parts: unknown }>, suffix: string, depth: number): string {
  const line = `\n${'  '.repeat(depth + 1)}`
  const lines = (...texts: string[]) => `${line}${texts.join(line)}\n${'  '.repeat(depth)}`
  const block = (...statements: string[]) => `(async () => {${lines(...statements)}})()`
  const counter = `i${depth}`
  const name = JSON.stringify(part.name) + suffix
  const isLoop = part.kind === 'loop' || part.kind === 'drain'
  const within = isLoop ? `${suffix} + '-' + ${counter}` : suffix
  const all = part.parts.map((one) => expression(one, within, depth + 1))
  const [first, second] = all
  const list = `[${lines(...all.map((one) => `${one},`))}]`
  switch (part.kind) {
    case 'sequence':
      return `(async () => [${lines(...all.map((one) => `await ${one},`))}])()`
    case 'loop':
      return block(
        'const all = []',
        `for (const ${counter} of [1, 2, 3]) all.push(await ${first})`,
        'return all',
      )
    case 'allSettled':
      return `Promise.allSettled(${list}).then(settled)`
    case 'branches':
      return `run.race({${lines(...all.map((one, at) => `b${at}: (run) => ${one},`))}})`
    case 'answer':
      return `run.answer('${REQUEST}', () => ${first}, { step: ${name}, timeoutMs: ${part.timeoutMs}, refuse: (input) => input.startsWith('bad') && input })`
    case 'shield':
      return `run.shield((run) => ${first})`
    case 'catch':
      return block(
        `try { return await ${first} }`,
        `catch (error) { return [reason(error), await ${second}] }`,
      )
    case 'finally':
      return block(`try { return await ${first} }`, `finally { await ${second} }`)
    case 'late':
      return block(
        `const early = started(${first})`,
        `const value = await ${second}.catch(reason)`,
        'return [await early, value]',
      )
    case 'patched':
      return `(release > 2 || (release > 1 && run.patched(${name}))${lines(`? ${first}`, `: ${second}`)})`
    case 'outer':
      return `run.step(${name}, work(${JSON.stringify(part.work)}, run, (run) =>${lines(`${first}`)}), { retries: 1, retryDelayMs: ${part.retryDelayMs} })`
    case 'generations':
      return block(
        `const ending = ${first}`,
        `if (generation === ${part.last}) return ending`,
        'await ending.catch(reason)',
        'return run.continueAsNew(next)',
      )
    case 'drain':
      return block(
        `const events = [await run.waitFor('${EVENT}', { step: ${name} })]`,
        `for (let ${counter} = 1; ; ${counter}++) {`,
        `  await ${first}`,
        `  const event = await run.waitFor('${EVENT}', { step: ${name}${within}, timeoutMs: ${part.timeoutMs} })`,
        // A signal that comes long after a deadline loses, so such a drain looks once more.
        ...(part.timeoutMs === 0
          ? []
          : [
              `    ?? await run.waitFor('${EVENT}', { step: ${name}${within} + '-0', timeoutMs: 0 })`,
            ]),
        '  if (event === undefined) return events',
        '  events.push(event)',
        '}',
      )
    default:
      return `Promise.${part.kind}(${list})`
  }
}
