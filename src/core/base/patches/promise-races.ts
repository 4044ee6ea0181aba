/**
 * Makes the losers of `Promise.race` and `Promise.any` visible in async stack traces, for the
 * functions of workflows.
 *
 * Such a trace ends at a promise that has settled, and also at one with several handlers. The
 * native combinators add no frame that tells these two cases apart, so a loser looks like a promise
 * that is awaited twice. Here each member is awaited by two nested functions, and the trace is cut
 * between them once the race is decided. A trace that ends with the inner one therefore proves that
 * nothing but a decided race awaits the member. The order of all callbacks stays the same.
 */
import type { Cancel } from '../env.ts'
import type { Patch } from './patch.ts'

type Handler = (outcome: unknown) => void

/** A minifier keeps the name of a method. */
const frames = {
  async awaitRaceMember(member: Promise<unknown>, onValue: Handler, onError: Handler) {
    let value: unknown
    try {
      value = await member
    } catch (error) {
      onError(error)
      throw error
    }
    onValue(value)
  },
  async awaitInOpenRace(following: Promise<void>) {
    await following
  },
}

/** Returns the state of the outermost race on an async stack trace. */
export function raceStateIn(stack: string): 'lost' | 'open' | 'none' {
  const member = stack.lastIndexOf('awaitRaceMember')
  if (member === -1) return 'none'
  return stack.includes('awaitInOpenRace', member) ? 'open' : 'lost'
}

/**
 * Passes on the outcome of a member of a race, as `then` would.
 * @param resolveRace The trace continues at the promise that this function resolves. It is called
 *   after `onValue`, when it must have no effect.
 * @returns A function to call once the race is decided.
 */
export function followRaceMember(
  member: Promise<unknown>,
  { onError, onValue, resolveRace }: MemberHandlers,
): Cancel {
  const following = frames.awaitRaceMember(member, onValue, onError)
  frames.awaitInOpenRace(following).then(resolveRace, ignore)
  return () => void following.catch(ignore)
}

interface MemberHandlers {
  readonly onValue: Handler
  readonly onError: Handler
  readonly resolveRace?: Handler
}

/** @param applies Whether the calling code gets the replacements, and not the original methods. */
export function replaceRaces(patch: Patch, applies: () => boolean): void {
  for (const name of ['race', 'any'] as const) {
    const original: (values: Iterable<unknown>) => Promise<unknown> = Promise[name]
    function combine(this: unknown, values: Iterable<unknown>): Promise<unknown> {
      const isFollowed = this === Promise && applies()
      return original.call(isFollowed ? followingConstructor(name) : this, values)
    }
    patch.replace(Promise, name, { value: combine })
  }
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
