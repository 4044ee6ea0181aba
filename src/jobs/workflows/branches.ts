/**
 * The work of a run is a tree. Steps belong to a branch, branches belong to a race or a shield, and
 * those belong to a branch again. The workflow's function is the root. Compare the nurseries of
 * Trio and the cancellation scopes of Temporal.
 *
 * Nothing of the tree is stored. The function gets its outcomes in the stored order, so each replay
 * builds and cancels the same branches.
 */
import { type Cancel, followRaceMember } from '../../core/base/index.ts'
import { awaitWorkflow } from './await-probe.ts'
import { CancelledError, isCancellation } from './workflow-errors.ts'

export interface Cancellation {
  readonly error: CancelledError
  /**
   * Whether the branch's own function has ended. A step that it has asked for then still begins, as
   * it would have in one process.
   */
  readonly isEnd: boolean
  /** The steps that it has cancelled and that have not ended yet. */
  readonly steps: Set<Member>
  /** The cancellations of the branches that it has found cancelled already. */
  readonly earlier: Set<Cancellation>
}

export interface Member {
  /** Whether only a signal would end it. */
  readonly isEndless?: boolean
  /** The name of the step whose work has begun it. */
  readonly inside: string | undefined
  cancel(cancellation: Cancellation): void
}

export type Ending = { readonly result: unknown } | { readonly error: unknown }

/** Every record of a step repeats the path of its branch, so that path is kept short. */
const PATH_MAX = { names: 5, characters: 60 }

export class Branch {
  /** The names of the branches of races that lead to it. It is undefined outside a race. */
  readonly path: readonly string[] | undefined
  /** The steps, races and shields whose promises have not settled. */
  readonly members = new Set<Member>()
  cancellation: Cancellation | undefined
  /** Whether it takes no more members, because the code around it has gone on. */
  isClosed = false
  /** Whether its function has returned or thrown. */
  hasEnded = false
  /** Whether it is a branch of a race, or is inside one. */
  readonly isInRace: boolean
  /** The cancellations around it that came before it began, and for which it cleans up. */
  readonly #inherited: readonly Cancellation[]
  /** The cancellations of settled groups, in it or around it, whose inner steps may still act. */
  #lingering: readonly Cancellation[]

  constructor(group?: Pick<GroupInit, 'isShield' | 'parent'>, name = '') {
    const around = group?.parent.path
    const own = name.slice(0, PATH_MAX.characters).toWellFormed()
    this.path =
      group?.isShield === false ? [...(around ?? []), own].slice(0, PATH_MAX.names) : around
    this.isInRace = group !== undefined && (!group.isShield || group.parent.isInRace)
    this.#inherited = group === undefined ? [] : group.parent.#cancellations
    this.#lingering = group === undefined ? [] : group.parent.#lingering
  }

  /** Whether its cleanup must wait, because work that was cancelled around it may still go on. */
  get isAborting(): boolean {
    return this.#cancellations.some(hasOpenSteps) || this.#lingering.some(hasOpenSteps)
  }

  /** Its further steps wait until those have ended that are left in a branch of a settled group. */
  outwait(ended: Branch): void {
    const own =
      ended.cancellation === undefined || ended.members.size === 0 ? [] : [ended.cancellation]
    this.#lingering = [...this.#lingering, ...ended.#lingering, ...own].filter(hasOpenSteps)
  }

  /** Whether a step that begins in it now is a part of a cleanup. */
  get isCleaningUp(): boolean {
    return this.cancellation !== undefined || this.#inherited.length > 0
  }

  /** Whether something is open in it, and only signals would end that. */
  get isEndless(): boolean {
    for (const member of this.members) if (member.isEndless !== true) return false
    return this.members.size > 0
  }

  get #cancellations(): readonly Cancellation[] {
    return this.cancellation ? [...this.#inherited, this.cancellation] : this.#inherited
  }

  /** A branch is cancelled only once, so that the steps of its cleanup run. */
  cancel(cancellation: Cancellation): void {
    if (this.cancellation !== undefined) {
      if (this.cancellation !== cancellation) cancellation.earlier.add(this.cancellation)
      return
    }
    this.cancellation = cancellation
    for (const member of this.members) member.cancel(cancellation)
  }

  /**
   * A cleanup may outlast the function, as in the other members of a `Promise.all`. Once only waits
   * without a deadline are left of it, they are cancelled too. Returns false if that is not so.
   */
  cancelLeftWaits(): boolean {
    if (!this.hasEnded || !this.isEndless) return false
    const cancellation = endOf('its branch')
    for (const member of this.members) member.cancel(cancellation)
    return true
  }
}

function hasOpenSteps({ earlier, steps }: Cancellation): boolean {
  return steps.size > 0 || [...earlier].some(hasOpenSteps)
}

export function cancellationOf(message: string, isEnd = false): Cancellation {
  return { error: new CancelledError(message), isEnd, steps: new Set(), earlier: new Set() }
}

export function endOf(what: string): Cancellation {
  return cancellationOf(`${what} has ended`, true)
}

export interface GroupInit {
  readonly parent: Branch
  readonly inside: string | undefined
  readonly defines: readonly (readonly [name: string, define: (branch: Branch) => unknown])[]
  /** The branches of a shield are not cancelled together with its parent. */
  readonly isShield: boolean
  /** Called when the branches have been cancelled, so that the group may soon be over. */
  onClosing(group: Group): void
}

/** A race or a shield. The first branch that ends cancels all of them. */
export class Group implements Member {
  readonly #init: GroupInit
  readonly #branches: Branch[]
  readonly #endings: (Ending & { readonly name: string })[] = []
  readonly #settled = Promise.withResolvers<unknown>()
  /** A loser may still await a wait that it has begun outside of its branch. */
  readonly #leaveBranches: Cancel[] = []
  #cancellation: Cancellation | undefined

  constructor(init: GroupInit) {
    this.#init = init
    this.#branches = init.defines.map(([name]) => new Branch(init, name))
  }

  get inside(): string | undefined {
    return this.#init.inside
  }

  /**
   * Whether the cleanup of all branches is over. Ask only while the function is idle. The inner
   * steps of its steps do not count, because a replay does not begin those of a step that has
   * ended.
   */
  get isOver(): boolean {
    return this.#branches.every(({ cancellation, members }) => {
      for (const member of members) if (member.inside === this.inside) return false
      return cancellation !== undefined
    })
  }

  get isEndless(): boolean {
    return !this.#init.isShield && this.#branches.every((one) => !one.cancellation && one.isEndless)
  }

  cancelLeftWaits(): boolean {
    return this.#branches.some((branch) => branch.cancelLeftWaits())
  }

  start(): Promise<unknown> {
    const { defines, isShield, parent } = this.#init
    parent.members.add(this)
    for (const [at, [name, define]] of defines.entries()) {
      const branch = this.#branches[at] as Branch
      const end = (ending: Ending): void => {
        this.#endings.push({ ...ending, name })
        branch.hasEnded = true
        branch.cancel(endOf('its branch'))
        this.#close(cancellationOf(`'${name}' has won the race`))
      }
      const leave = followRaceMember(
        awaitWorkflow(() => define(branch)),
        {
          onValue: (result) => end({ result }),
          onError: (error) => end({ error }),
          // The run waits for a shield, so that cannot lose a race around it.
          resolveRace: isShield ? undefined : this.#settled.resolve,
        },
      )
      this.#leaveBranches.push(leave)
    }
    return this.#settled.promise
  }

  cancel(cancellation: Cancellation): void {
    this.#cancellation = cancellation
    if (!this.#init.isShield) this.#close(cancellation)
  }

  /** An error in the cleanup of a loser is not dropped: it counts more than the winner's result. */
  settle(): void {
    const { isShield, parent } = this.#init
    const { promise, reject, resolve } = this.#settled
    // An earlier handler would hide from the probe of a wait who awaits the group.
    promise.catch(() => {})
    parent.members.delete(this)
    for (const leave of this.#leaveBranches) leave()
    for (const branch of this.#branches) {
      branch.isClosed = true
      parent.outwait(branch)
    }
    const failure = this.#endings.find((one) => 'error' in one && !isCancellation(one.error))
    const decisive =
      failure ?? this.#cancellation ?? (this.#endings[0] as Ending & { name: string })
    if ('error' in decisive) reject(decisive.error)
    else resolve(isShield ? decisive.result : { name: decisive.name, value: decisive.result })
  }

  #close(cancellation: Cancellation): void {
    // A loser that awaits a promise from outside may end after the group has settled.
    if (!this.#init.parent.members.has(this)) return
    for (const branch of this.#branches) branch.cancel(cancellation)
    this.#init.onClosing(this)
  }
}
