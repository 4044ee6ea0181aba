/** Gives the workers of a case a hook that awaits at random, and checks what that hook is told. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { createSeededRandom, type Random } from '../../../../src/core/base/index.ts'
import { aroundWork, StepFailedError, type WorkInfo } from '../../../../src/index.ts'
import type { FaultyClient } from './faulty-client.ts'
import { Violation } from './violation.ts'
import { pause } from './worlds.ts'

interface HookCall {
  readonly work: WorkInfo
  readonly client: FaultyClient
  /** How often the code of the work has begun in this call. */
  begun: number
  hasEnded: boolean
}

export class HookWatch {
  readonly violations: Violation[] = []
  /** The runs and names of the steps that call a function, and so have no code in the worker. */
  readonly remoteSteps = new Set<string>()
  readonly #calls: HookCall[] = []
  readonly #current = new AsyncLocalStorage<HookCall>()
  readonly #random: Random

  constructor(seed: number) {
    this.#random = createSeededRandom(seed, () => 0)
  }

  watch(client: FaultyClient): void {
    aroundWork(client, async (work, next) => {
      const call = { work, client, begun: 0, hasEnded: false }
      this.#calls.push(call)
      await this.#dawdle(client)
      const isRemote = this.remoteSteps.has(`${work.id} ${work.step}`)
      try {
        const { status } = await this.#current.run(call, next)
        if (status === 'completed' && call.begun === 0 && !isRemote)
          this.#note(work, 'completed without running')
      } catch (error) {
        if (!isOfProgram(error) && !isRemote)
          this.#note(work, `was told of ${(error as Error).stack}`)
      }
      call.hasEnded = true
      await this.#dawdle(client)
    })
  }

  /** The function of a run, or the work of one of its steps, begins. */
  begins(id: string, step?: { readonly name: string; readonly attempt: number }): void {
    const call = this.#current.getStore()
    const { attempt, id: ownId, step: name } = call?.work ?? {}
    const isOwn = ownId === id && name === step?.name && (!step || attempt === step.attempt)
    if (call === undefined || !isOwn || (step && call.begun > 0))
      this.#note({ id, step: step?.name }, 'has no call of the hook to itself')
    else call.begun++
  }

  /** Call it when this worker has stopped. */
  stopped(client: FaultyClient): void {
    for (const { client: own, hasEnded, work } of this.#calls)
      if (own === client && !hasEnded && work.kind === 'run') this.#note(work, 'has not ended')
  }

  async #dawdle({ env }: FaultyClient): Promise<void> {
    for (let left = this.#random.int(5); left > 0; left--) await undefined
    if (this.#random.next() < 0.5) await pause(env, this.#random.int(20))
  }

  #note({ id, step }: Pick<WorkInfo, 'id' | 'step'>, problem: string): void {
    this.violations.push(new Violation('hook', `${step ?? 'the function'} ${problem}`).of(id))
  }
}

function isOfProgram(error: unknown): boolean {
  if (error instanceof AggregateError) return error.errors.some(isOfProgram)
  return error instanceof StepFailedError || (error as Error).constructor === Error
}
