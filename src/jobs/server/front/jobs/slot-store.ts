/**
 * Decides when runs may begin, for `max_open_per_key` and for the `replaceKey` of a run.
 * local-slots.ts and postgres-slots.ts implement these rules, and jobs/slot-keeper.ts drives both:
 *
 * 1. A run to which either applies is *held* whenever it enters its queue: at its start, at a retry
 *    and at a redrive. It is then a suspended job that no signal resumes.
 * 2. A held run begins when its delay is over, no other open run has its replace key, and its fair
 *    key uses fewer slots than the limit allows. The earliest start goes first. A run that was
 *    started without a limit or a replace key counts as earlier than all others.
 * 3. If no slot is free, a held run can *borrow* that of a run which waits for it. Only the latest
 *   open run in a slot can lend it, and it lends to the earliest start, so siblings take turns. The
 *   slot is in use until all of its runs have ended.
 * 4. Once the first run of a slot has ended, the others lend it ahead of the line only if they
 *    cannot go on otherwise. A chain of detached runs therefore starves no other run.
 * 5. An open run is cancelled if an open run with a later start has its replace key and its owner.
 * 6. A run that is being cancelled is not held, but it counts. The same goes for a run that was
 *    admitted, or stored with the header `x-mpreg-run-nested`.
 * 7. If runs can never go on because they wait for each other, a held one among them is cancelled.
 *    See jobs/deadlocks.ts.
 * 8. A run that has borrowed its slot can step aside while it is suspended. It still keeps the slot
 *    from other runs, and it is held when it is woken. Its *ancestors* are the runs from which it
 *    has the slot, directly or indirectly. Two runs use a slot at once only if one of them is an
 *    ancestor of the other.
 *    - The latest user of the slot *yields* if it waits for a signal, which a sibling may have to
 *      send. It can still lend the slot, and so can the user before it. If it is one of its
 *      children that waits for the signal, jobs/deadlocks.ts finds that out and calls `yieldSlot`.
 *    - Any other borrower *rests* if a run that is not its descendant has stepped aside, so that it
 *      does not hold that run up. Meanwhile, its ancestors lend only if they have stepped aside.
 *    - A woken run *returns* as soon as every user of the slot is its ancestor or its descendant,
 *      and before the slot is lent again. It keeps its place in the order of the slot.
 *    - The store is asked to let a run yield only if `strict_turns` is false. Otherwise none rests.
 *
 * No counter is stored. A slot is recorded on an open job, so it is free however that job ends.
 */
import type { Lender } from '../../../wire/index.ts'

/** Promises reject with StorageError. */
export interface SlotStore {
  /** Calls the listener whenever `advance` may have something to do. A store has one listener. */
  follow(listener: () => void): void
  /**
   * Begins the runs whose turn has come. Calls on one node must not overlap.
   * @returns Their number, and some of the runs that rule 5 cancels and that are not cleaning up.
   */
  advance(): Promise<{ begun: number; superseded: readonly string[] }>
  /**
   * Notes which runs of this queue wait for a run through one relay, in place of the earlier ones.
   * It has no effect on a run that has begun.
   */
  lend(id: string, relay: string, lenders: readonly Lender[]): Promise<void>
  /** Lets a held run without a replace key begin as soon as its delay is over. */
  admit(id: string): Promise<void>
  /**
   * Marks an open run as being cancelled. It is then delivered first, whatever the limits.
   */
  expedite(id: string): Promise<void>
  /** Returns undefined if the run is not held. */
  slotWaitOf(id: string): Promise<SlotWait | undefined>
  /**
   * Returns all runs of which one must go on before a held run can begin. The list is empty if the
   * run is not held, or if its delay or a call of `advance` may still change something for it.
   */
  blockersOf(id: string): Promise<readonly string[]>
  /**
   * Returns runs that have begun, and behind which others may be held. Each call looks at the next
   * {@link SUSPECTS_AT_ONCE} keys with waiting runs. It returns undefined if the queue has no held
   * run.
   */
  nextSuspects(): Promise<readonly string[] | undefined>
  /** Whether the latest suspects were not the last page. Only PostgreSQL says so. */
  readonly hasMoreSuspects?: boolean | undefined
  /**
   * Returns up to {@link SUSPECTS_AT_ONCE} borrowers that may keep a child of another run out of
   * their slot. They have not yielded, and no later run uses the slot. Some may not be suspended.
   */
  idleBorrowers(): Promise<readonly string[]>
  /** Lets a borrower yield by rule 8. It must be suspended, and no later run may use its slot. */
  yieldSlot(id: string): Promise<void>
  /**
   * Returns up to {@link LINES_AT_ONCE} keys with at least two runs whose delay is over and that
   * are held. Lines that a run has joined within {@link JOINED_LATELY_MS} come first, and among
   * them those with the earliest head.
   */
  longLines(): Promise<readonly WaitingLine[]>
}

export interface WaitingLine {
  readonly key: string
  readonly count: number
  /** The run with the earliest start. */
  readonly head: string
}

/** Why a run is held. */
export interface SlotWait {
  /** The first other runs with its replace key, or else the first runs that have its slots. */
  readonly holders: readonly string[]
  readonly hasRivals: boolean
  /** When the delay of the run ends, in Unix milliseconds. It is null once the delay is over. */
  readonly dueMs: number | null
}

export const HOLDERS_LISTED = 20
export const LINES_AT_ONCE = 100
export const JOINED_LATELY_MS = 300_000
export const SUSPECTS_AT_ONCE = 500
/** The most runs that one call of `advance` begins, and the most that it returns. */
export const ADVANCED_AT_ONCE = 200
