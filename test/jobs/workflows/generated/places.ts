/** Finds the parts of a program by the names of their steps. */
import type { Child, Part } from './programs.ts'

export interface Place {
  readonly part: Part
  /** Whether the step begins inside another step. */
  readonly isInner: boolean
  /** The changes around the step, by their names, and whether it is on the new path of each. */
  readonly paths: readonly (readonly [change: string, isNew: boolean])[]
}

/** The name of a step or a change in a loop ends with the counters of the loops around it. */
export function placeOf(program: Part, step: string): Place | undefined {
  const name = step.replace(/(-\d+)+$/, '')
  const counters = step.slice(name.length).match(/-\d+/g) ?? []
  function find(part: Part, loops: number, around: Omit<Place, 'part'>): Place | undefined {
    if (part.name.toWellFormed() === name) return { part, ...around }
    if (!('parts' in part) || part.kind === 'child') return undefined
    const change = part.name.toWellFormed() + counters.slice(0, loops).join('')
    for (const [at, one] of part.parts.entries()) {
      const found = find(one, loops + Number(part.kind === 'loop'), {
        isInner: around.isInner || part.kind === 'outer',
        paths: part.kind === 'patched' ? [...around.paths, [change, at === 0]] : around.paths,
      })
      if (found !== undefined) return found
    }
    return undefined
  }
  return find(program, 0, { isInner: false, paths: [] })
}

/** Returns the children of a program, with their own children. */
export function descendantsIn(part: Part): Child[] {
  const below = 'parts' in part ? part.parts.flatMap(descendantsIn) : []
  return part.kind === 'child' ? [part, ...below] : below
}

/** Whether an error says that a wait has taken a signal after it lost a race, and that can be. */
export function isRefusedLoser(program: Part, error: string): boolean {
  const [, named] = /the wait '(.*?)' has taken the signal/s.exec(error) ?? []
  return named !== undefined && mayLose(program, named)
}

/**
 * Whether the program can leave this wait behind. The observer of the tests gives each wait a
 * second handler, so the worker cannot see such a loser, and must fail its run.
 */
export function mayLose(program: Part, wait: string): boolean {
  // An error shows odd characters in other ways than the program does.
  const plain = (name: string) => name.replace(/[^a-z\d]/gi, '')
  function has(part: Part, mayBeLeft: boolean): boolean {
    if (mayBeLeft && plain(part.name) === plain(wait.replace(/(-\d+)+$/, ''))) return true
    const isGroup = part.kind === 'race' || part.kind === 'all'
    const within = part.kind !== 'child' && (mayBeLeft || isGroup)
    return 'parts' in part && part.parts.some((one) => has(one, within))
  }
  return has(program, false)
}
