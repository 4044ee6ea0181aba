/**
 * Calls a workflow's function once more, to learn whether it depends on the outcome of one step.
 * The function gets only stored outcomes and signals, no step acts, and nothing is written.
 */
import { encodeJson } from '../../core/wire/browser.ts'
import { AwaitProbe } from './await-probe.ts'
import { watchAwaits } from './await-watch.ts'
import type { Ending, Member } from './branches.ts'
import { Execution } from './execution.ts'
import { NextGeneration } from './next-generation.ts'
import { NEVER, type OpenStep, type StepMove } from './open-step.ts'
import type { Dependence, Question } from './unheard-signals.ts'

/** Calls the function in an execution. */
type Start = (execution: Execution) => Promise<void>

/** A step that a dry run does not come to, such as an inner one, counts as independent. */
export async function dependenceOf(
  { rival, signal, step }: Question,
  original: Execution,
  start: Start,
): Promise<Dependence> {
  const [without, control] = [new DryRun(original, step), new DryRun(original)]
  try {
    await start(without)
    const behaviour = await without.behaviour()
    if (await without.hasLostNoRace()) return 'dependent'
    await start(control)
    if (behaviour !== (await control.behaviour())) return 'dependent'
    // The function may still be waiting for the step, together with the rival.
    if (rival === undefined || !without.give(rival, signal)) return 'independent'
    if (behaviour !== (await without.behaviour())) return 'independent'
    if (!without.hasOpenSteps) return 'dependent'
    // Another branch may cancel the rival at any time, and the function then goes on at once.
    return without.isInRace(rival) ? 'independent' : 'unknown'
  } finally {
    without.close()
    control.close()
  }
}

class DryRun extends Execution {
  readonly #original: Execution
  /** The name of the step that never gets its outcome. */
  readonly #withheld: string | undefined
  #probe: AwaitProbe | undefined
  #wasAwaited = false
  readonly #begun: OpenStep[] = []

  constructor(original: Execution, withheld?: string) {
    const deps = { ...original.deps, adviseOnce() {}, report() {} }
    super(deps, original.store.detachedCopy(), { is: 'first' })
    this.#original = original
    this.#withheld = withheld
  }

  override get isReplaying(): boolean {
    return true
  }

  get hasOpenSteps(): boolean {
    return this.#begun.some(({ latest }) => (latest?.record.state ?? 'waiting') === 'waiting')
  }

  /** Lets the function go as far as it can. Describes which steps it has begun, and how it ends. */
  async behaviour(): Promise<string> {
    const ending = await this.replayOutcomes()
    return JSON.stringify([this.#begun.map(({ name }) => name), ending && textOf(ending)])
  }

  /** Whether the function has not awaited the withheld step yet, or certainly still awaits it. */
  async hasLostNoRace(): Promise<boolean> {
    const probe = this.#probe
    return probe !== undefined && (!this.#wasAwaited || (await probe.state()) === 'awaited')
  }

  isInRace(step: string): boolean {
    return this.#begun.some(({ branch, name }) => name === step && branch.isInRace)
  }

  /** Ends a wait with the withheld step's signal. Returns false unless it has come to both. */
  give(wait: string, signal: number): boolean {
    const step = this.#begun.find(({ name }) => name === wait)
    if (step === undefined || this.#probe === undefined) return false
    const { after, kind } = step
    this.store.append({ name: wait, kind, after, state: 'completed', started_at: 0, signal })
    this.review(step)
    return true
  }

  override begin(step: OpenStep): Promise<unknown> {
    this.#begun.push(step)
    return step.name === this.#withheld ? this.#withhold(step) : super.begin(step)
  }

  override patched(change: string): boolean {
    return this.#original.givenAnswer(change) ?? false
  }

  close(): void {
    this.halt('the dry run is over')
    this.root.isClosed = true
    this.rejections.cutOff()
  }

  protected override moveOf(): StepMove {
    return { to: 'pause', until: NEVER }
  }

  /** A branch that is cancelled before it has gone on needs the step, so its group stays open. */
  #withhold({ branch, latest }: OpenStep): Promise<unknown> {
    const after = latest?.record.after ?? 0
    const member: Member = {
      inside: undefined,
      cancel: ({ isEnd }) => {
        const hasGoneOn = this.#begun.some((one) => one.branch === branch && one.after > after)
        if (isEnd || hasGoneOn) branch.members.delete(member)
      },
    }
    branch.members.add(member)
    this.#probe = new AwaitProbe(new Promise(() => {}))
    return watchAwaits(this.#probe.promise, () => {
      this.#wasAwaited = true
    })
  }
}

function textOf(ending: Ending): string {
  if ('error' in ending) return 'throws'
  const { result } = ending
  try {
    return encodeJson([result instanceof NextGeneration ? result.input : result])
  } catch {
    return 'returns'
  }
}
