/**
 * Calls a workflow's function once more, to learn whether it depends on the outcome of one step.
 * The function gets only outcomes that are stored, no step moves, and nothing is written.
 */
import { encodeJson } from '../../core/wire/browser.ts'
import { AwaitProbe } from './await-probe.ts'
import { watchAwaits } from './await-watch.ts'
import type { Ending } from './branches.ts'
import { Execution } from './execution.ts'
import { NextGeneration } from './next-generation.ts'
import { NEVER, type OpenStep, type StepMove } from './open-step.ts'

/** Calls the function in an execution. */
type Start = (execution: Execution) => Promise<void>

/**
 * Resolves with true if the function behaves differently without the step's outcome, or has not put
 * the step into a race. It resolves with false if a dry run cannot tell, as for an inner step.
 */
export async function dependsOn(step: string, original: Execution, start: Start): Promise<boolean> {
  const without = await new DryRun(original, step).behaviour(start)
  return without === undefined || without !== (await new DryRun(original).behaviour(start))
}

class DryRun extends Execution {
  readonly #original: Execution
  /** The name of the step that never gets its outcome. */
  readonly #withheld: string | undefined
  #probe: AwaitProbe | undefined
  #wasAwaited = false
  readonly #begun: string[] = []

  constructor(original: Execution, withheld?: string) {
    const deps = { ...original.deps, adviseOnce() {}, report() {} }
    super(deps, original.store.detachedCopy(), { is: 'first' })
    this.#original = original
    this.#withheld = withheld
  }

  override get isReplaying(): boolean {
    return true
  }

  /**
   * Describes which steps the function begins, and how it ends. It resolves with undefined if the
   * withheld step has certainly lost no race.
   */
  async behaviour(start: Start): Promise<string | undefined> {
    try {
      await start(this)
      const ending = await this.replayOutcomes()
      const probe = this.#probe
      if (probe && (!this.#wasAwaited || (await probe.state()) === 'awaited')) return undefined
      return JSON.stringify([this.#begun, ending && textOf(ending)])
    } finally {
      this.halt('the dry run is over')
      this.root.isClosed = true
      this.rejections.cutOff()
    }
  }

  override begin(step: OpenStep): Promise<unknown> {
    this.#begun.push(step.name)
    if (step.name !== this.#withheld) return super.begin(step)
    this.#probe = new AwaitProbe(new Promise(() => {}))
    return watchAwaits(this.#probe.promise, () => {
      this.#wasAwaited = true
    })
  }

  override patched(change: string): boolean {
    return this.#original.givenAnswer(change) ?? false
  }

  protected override moveOf(): StepMove {
    return { to: 'pause', until: NEVER }
  }
}

function textOf(ending: Ending): string {
  try {
    if ('error' in ending) return 'throws'
    const { result } = ending
    return encodeJson([result instanceof NextGeneration ? result.input : result])
  } catch {
    return 'returns'
  }
}
