/**
 * What a workflow means: its function runs once, in one process, without storage or replays. Where
 * timing makes several results right, the caller says in which order the steps have ended.
 */
import { REQUEST_SIGNAL_PREFIX } from '../../../../src/jobs/wire/index.ts'
import type { Part, Work } from './programs.ts'
import { compile, type Inside } from './source.ts'

export type Outcome = { readonly value: unknown } | { readonly error: string }

export interface OpenStep {
  readonly kind: 'step' | 'job' | 'child' | 'sleep' | 'wait' | 'value'
  /** The outcome, if it does not depend on timing. */
  outcome?: Outcome
  readonly isDetached?: boolean | undefined
  readonly signals?: string | readonly string[]
  readonly ms?: number | undefined
  readonly branch: Branch
  readonly settled: PromiseWithResolvers<unknown>
  isCancelled: boolean
}

interface Branch {
  readonly parent: Branch | undefined
  readonly isShield: boolean
  isCancelled: boolean
  isClosed: boolean
  hasEnded?: boolean
  isLeft?: boolean
}

type Define = (run: unknown) => unknown

interface AnswerOptions {
  readonly step: string
  readonly timeoutMs?: number
}

/** What the interpreter gets in place of the function of a step. */
interface Task extends Work {
  readonly inside?: Inside | undefined
}

export interface Setting {
  readonly generation: number
  /** Whether the run takes the new path of a change. */
  isPatched(change: string): boolean
}

const CANCELLED = Object.assign(new Error('cancelled'), { code: 'cancelled' })

export class Interpreter {
  readonly open = new Map<string, OpenStep>()
  ending: Outcome | undefined
  isCancelled = false
  readonly #isPatched: Setting['isPatched']
  readonly #branches: Branch[] = []
  readonly #root = this.#branch(undefined)
  /** The races and shields that have not settled. Each returns true when it settles. */
  readonly #groups = new Map<Branch, () => boolean>()

  constructor(program: Part, { generation, isPatched }: Setting) {
    this.#isPatched = isPatched
    const library = {
      self: '',
      release: 2,
      generation,
      next: '',
      work: taskOf,
      started,
    }
    compile(program)(this.#run(this.#root), library).then(
      (value) => this.#end({ value }),
      (error: Error) => this.#end({ error: error.message }),
    )
  }

  /** Resolves when the function has nothing left to do. */
  async idle(): Promise<void> {
    for (;;) {
      await undefined
      await new Promise((resolve) => process.nextTick(resolve))
      for (const branch of [this.#root, ...this.#branches]) this.#cancelLeftWaits(branch)
      const [settled] = [...this.#groups].reverse().find(([, settle]) => settle()) ?? []
      if (settled === undefined) return
      this.#groups.delete(settled)
    }
  }

  settle(name: string, outcome: Outcome): void {
    const { isCancelled, settled } = this.open.get(name) as OpenStep
    this.open.delete(name)
    if (isCancelled) settled.reject(CANCELLED)
    else if ('value' in outcome) settled.resolve(outcome.value)
    else settled.reject(new Error(`step '${name}' failed: ${outcome.error}`))
  }

  cancel(): void {
    this.isCancelled = true
    this.#cancel(this.#root)
  }

  #end(ending: Outcome): void {
    this.ending = ending
    this.#root.hasEnded = true
    this.#cancel(this.#root)
  }

  /** A branch is cancelled only once, so that the steps of its cleanup are not. */
  #cancel(branch: Branch): void {
    if (branch.isCancelled) return
    branch.isCancelled = true
    for (const step of this.open.values()) if (step.branch === branch) step.isCancelled = true
    for (const inner of this.#branches)
      if (inner.parent === branch && !inner.isShield) this.#cancel(inner)
  }

  /** A function that has ended is not kept by waits without a deadline alone. */
  #cancelLeftWaits(branch: Branch): void {
    if (!branch.hasEnded || !this.#isEndless(branch)) return
    for (const step of this.open.values()) if (step.branch === branch) step.isCancelled = true
    for (const race of this.#groups.keys())
      if (race.parent === branch) this.#cancel(Object.assign(race, { isLeft: true }))
  }

  #isEndless(branch: Branch): boolean {
    const steps = [...this.open.values()].filter((step) => step.branch === branch)
    const groups = [...this.#groups.keys()].filter(({ parent }) => parent === branch)
    const isEndlessRace = (group: Branch) =>
      !group.isShield &&
      !group.isCancelled &&
      this.#branches.every((inner) => inner.parent !== group || this.#isEndless(inner))
    return (
      steps.length + groups.length > 0 &&
      steps.every((step) => step.kind === 'wait' && step.ms === undefined && !step.isCancelled) &&
      groups.every(isEndlessRace)
    )
  }

  #branch(parent: Branch | undefined, isShield = false): Branch {
    return { parent, isShield, isCancelled: false, isClosed: false }
  }

  #run(branch: Branch) {
    const begin = (given: string, step: Omit<OpenStep, 'branch' | 'isCancelled' | 'settled'>) =>
      this.#begin(branch, (settled) => {
        this.open.set(given.toWellFormed(), { ...step, branch, settled, isCancelled: false })
      })
    return {
      id: '',
      step: (name: string, task: Task) => {
        const promise = begin(name, { kind: 'step' })
        const step = this.open.get(name.toWellFormed()) ?? {}
        void outcomeOfStep(task).then((outcome) => Object.assign(step, { outcome }))
        return promise
      },
      callWith: (_: object, name: string) =>
        begin(name, { kind: 'step', outcome: { value: 'called' } }),
      job: (name: string, _: string, { work }: { work: Work }) =>
        begin(name, { kind: 'job', outcome: outcomeOf(work, 1) }),
      child: (name: string, _: string, __: string, { detached }: { detached?: boolean }) =>
        begin(name, { kind: 'child', isDetached: detached }),
      sleep: (name: string, ms: number) =>
        begin(name, { kind: 'sleep', ms, outcome: { value: undefined } }),
      waitFor: (signals: string | string[], options: { step: string; timeoutMs?: number }) =>
        begin(options.step, { kind: 'wait', signals, ms: options.timeoutMs }),
      answer(request: string, handle: () => unknown, { step, timeoutMs: ms }: AnswerOptions) {
        const signals = REQUEST_SIGNAL_PREFIX + request
        const answering = begin(step, { kind: 'wait', signals, ms }).then(async (taken) => {
          if (taken === undefined) return undefined
          const outcome = { value: await handle() }
          const result = await begin(`${step} (answer)`, { kind: 'step', outcome })
          return { input: (taken as { input: string }).input, result }
        })
        return started(answering)
      },
      now: (name: string) => begin(name, { kind: 'value' }),
      uuid: (name: string) => begin(name, { kind: 'value' }),
      patched: (name: string) => this.#isPatched(name.toWellFormed()),
      continueAsNew: () => 'the next generation',
      race: (defines: Record<string, Define>) => this.#group(branch, defines, false),
      shield: (define: Define) => this.#group(branch, { define }, true),
    }
  }

  #begin(branch: Branch, open: (settled: PromiseWithResolvers<unknown>) => void): Promise<unknown> {
    const settled = Promise.withResolvers()
    settled.promise.catch(() => {})
    if (!branch.isClosed) open(settled)
    else settled.reject(CANCELLED)
    return settled.promise
  }

  /** The first branch that ends cancels them all. The group settles when nothing is open in it. */
  #group(parent: Branch, defines: Record<string, Define>, isShield: boolean): Promise<unknown> {
    return this.#begin(parent, ({ reject, resolve }) => {
      const group = this.#branch(parent, isShield)
      const wasCancelled = parent.isCancelled
      const branches = Object.values(defines).map(() => this.#branch(group))
      this.#branches.push(group, ...branches)
      const endings: { name: string; value?: unknown; error?: Error }[] = []
      this.#groups.set(group, () => {
        const inner = [...this.open.values()].map(({ branch }) => branch)
        inner.push(...[...this.#groups.keys()].map((other) => other.parent as Branch))
        if (!group.isCancelled || inner.some((branch) => branches.includes(branch))) return false
        for (const branch of branches) branch.isClosed = true
        const [first] = endings
        const failed = endings.find(({ error }) => error !== undefined && error !== CANCELLED)
        if (failed !== undefined) reject(failed.error)
        else if (
          parent.isCancelled !== wasCancelled ||
          group.isLeft ||
          first === undefined ||
          first.error
        )
          reject(CANCELLED)
        else resolve(isShield ? first.value : first)
        return true
      })
      for (const [at, [name, define]] of Object.entries(defines).entries()) {
        const end = (ending: object) => {
          endings.push({ name, ...ending })
          Object.assign(branches[at] as Branch, { hasEnded: true })
          this.#cancel(group)
        }
        void (async () => await define(this.#run(branches[at] as Branch)))().then(
          (value) => end({ value }),
          (error) => end({ error }),
        )
      }
    })
  }
}

/** The trial listens for unhandled rejections, so one that is never awaited fails no run. */
function started(promise: Promise<unknown>): unknown {
  promise.catch(() => {})
  return promise
}

function taskOf(work: Work, _?: unknown, inside?: Inside): Task {
  return { ...work, inside }
}

function outcomeOf({ failures }: Work, attempts: number): Outcome {
  return failures < attempts ? { value: 'done' } : { error: 'broken' }
}

/**
 * The steps inside a step are not open steps of the function, which sees only the outer one. Each
 * attempt gets the same outcomes from them, so they are evaluated once and take no time.
 */
async function outcomeOfStep(task: Task): Promise<Outcome> {
  const run = {
    sleep: async () => {},
    async step(name: string, inner: Task) {
      const outcome = await outcomeOfStep(inner)
      if ('value' in outcome) return outcome.value
      throw new Error(`step '${name.toWellFormed()}' failed: ${outcome.error}`)
    },
  }
  try {
    const value = await task.inside?.(run)
    const own = outcomeOf(task, 2)
    return task.inside !== undefined && 'value' in own ? { value: [value] } : own
  } catch (error) {
    return { error: (error as Error).message }
  }
}
