/**
 * Makes the losers of `Promise.race` and `Promise.any` visible in async stack traces, for the
 * code of workflows.
 *
 * Such a trace ends at a promise that has settled, and also at one with several handlers. The
 * native combinators add no frame that tells these two cases apart, so a loser looks like a promise
 * that is awaited twice. Here each member is awaited by two nested functions, and the trace is cut
 * between them once the race is decided. A trace that ends with the inner one therefore proves that
 * nothing but a decided race awaits the member.
 *
 * A loser that enters another race keeps that one handler, whose function has another name until
 * the new race is decided too. Apart from that, the order of all callbacks stays the same.
 */
import type { Cancel } from '../env.ts'
import type { Patch } from './patch.ts'

type Handler = (outcome: unknown) => void

interface MemberHandlers {
  readonly onValue: Handler
  readonly onError: Handler
  /** The trace continues at the promise that this function would resolve. It is never called. */
  readonly resolveRace?: Handler | undefined
}

const RENAMED = 'awaitRaceMemberOnly'
/** A runtime or a source map may show a function under the name that it has in the source. */
let showsRenaming: boolean | undefined

/** The pending members whose races are all decided, with the function that enters another race. */
const losers = new WeakMap<Promise<unknown>, (handlers: MemberHandlers) => Cancel>()

/** A minifier keeps the name of a method. */
const frames = {
  async awaitInOpenRace(following: Promise<void>) {
    await following
  },
}

/** Returns the state of the outermost race on an async stack trace. */
export function raceStateIn(stack: string): 'lost' | 'open' | 'none' {
  const member = stack.lastIndexOf('awaitRaceMember')
  if (member === -1) return 'none'
  showsRenaming = stack.startsWith(RENAMED, member)
  return stack.includes('awaitInOpenRace', member) ? 'open' : 'lost'
}

/** Whether this very promise is a pending member of races that are all decided. */
export function isRaceLoser(promise: Promise<unknown>): boolean {
  return losers.has(promise)
}

/**
 * Passes on the outcome of a member of a race, as `then` would.
 * @returns A function to call once the race is decided.
 */
export function followRaceMember(member: Promise<unknown>, first: MemberHandlers): Cancel {
  const reenter = losers.get(member)
  if (reenter !== undefined) return reenter(first)
  let handlers = first
  let pass: ((to: MemberHandlers) => void) | undefined
  const { awaitRaceMember } = {
    async awaitRaceMember(): Promise<void> {
      try {
        const value = await member
        pass = (to) => to.onValue(value)
      } catch (error) {
        pass = (to) => to.onError(error)
      }
      losers.delete(member)
      pass(handlers)
      await new Promise(ignore)
    },
  }
  function leave(): void {
    if (pass !== undefined) return
    following.catch(ignore)
    Object.defineProperty(awaitRaceMember, 'name', { value: RENAMED })
    losers.set(member, enter)
  }
  function enter(next: MemberHandlers): Cancel {
    losers.delete(member)
    Object.defineProperty(awaitRaceMember, 'name', { value: 'awaitAgain' })
    // The member must not look lost, and a second handler ends the trace before this function.
    if (!showsRenaming) member.catch(ignore)
    // A member that has just settled must not overtake those that come before it in the race.
    void Promise.resolve().then(() => {
      handlers = next
      pass?.(next)
    })
    return leave
  }
  Object.defineProperty(awaitRaceMember, 'name', { value: RENAMED })
  const following = awaitRaceMember()
  void frames.awaitInOpenRace(following).then(first.resolveRace)
  return leave
}

/** @param applies Whether the calling code gets the replacements, and not the original methods. */
export function replaceRaces(patch: Patch, applies: () => boolean): void {
  if (showsRenaming === undefined)
    followRaceMember(testRenaming(), { onValue: ignore, onError: ignore })
  for (const name of ['race', 'any'] as const) {
    const original: (values: Iterable<unknown>) => Promise<unknown> = Promise[name]
    function combine(this: unknown, values: Iterable<unknown>): Promise<unknown> {
      const isFollowed = this === Promise && applies()
      return original.call(isFollowed ? followingConstructor(name) : this, values)
    }
    patch.replace(Promise, name, { value: combine })
  }
}

async function testRenaming(): Promise<void> {
  showsRenaming = false
  await undefined
  raceStateIn(String(new Error('probe').stack))
}

/**
 * A combinator creates its result with `new this`, and attaches itself to `this.resolve(member)`
 * (ECMAScript, PerformPromiseRace). With this constructor, the original does all other work.
 */
function followingConstructor(combinator: 'race' | 'any'): object {
  const members: Cancel[] = []
  function decide(): void {
    for (const cut of members.splice(0)) cut()
  }
  function follow(member: Promise<unknown>, resolveRace: Handler, reject: Handler): void {
    function onValue(value: unknown): void {
      resolveRace(value)
      decide()
    }
    function onError(error: unknown): void {
      reject(error)
      if (combinator === 'race') decide()
    }
    members.push(followRaceMember(member, { onValue, onError, resolveRace }))
  }
  function Following(executor: (resolve: Handler, reject: Handler) => void): Promise<unknown> {
    return new Promise(executor)
  }
  function resolve(value: unknown): object {
    // biome-ignore lint/suspicious/noThenProperty: the combinator calls this method.
    return { then: follow.bind(null, Promise.resolve(value)) }
  }
  return Object.assign(Following, { resolve })
}

function ignore(): void {}
