/**
 * Text commands for a simulated fabric. Scenarios and the explorer's plans are both written in
 * these commands.
 *
 *     start n1 · stop n1 · crash n1 [silent] · restart n1
 *     partition n0 n1 | n2 n3 · cut n0 n1 · heal · flap n0 n1
 *     stall n1 5s · skew n1 -600 · drift n1 200
 */
import type { Fabric } from './fabric-api.ts'

export class CommandError extends Error {
  override readonly name = 'CommandError'
}

/**
 * Returns the index of the node that a word such as `n3` names.
 *
 * @throws {CommandError} If the word is not a node name.
 */
export function nodeIndex(word: string | undefined): number {
  const match = /^n(\d+)$/.exec(word ?? '')
  if (match === null) throw new CommandError(`expected a node such as n0, got '${word ?? ''}'`)
  return Number(match[1])
}

/**
 * Converts a duration such as `250ms`, `5s` or `2m` to milliseconds.
 *
 * @throws {CommandError} If the word is not a duration.
 */
export function durationMs(word: string | undefined): number {
  const match = /^(\d+(?:\.\d+)?)(ms|s|m)$/.exec(word ?? '')
  if (match === null)
    throw new CommandError(`expected a time such as 250ms, 5s or 2m, got '${word ?? ''}'`)
  return Number(match[1]) * { ms: 1, s: 1000, m: 60_000 }[match[2] as 'ms' | 's' | 'm']
}

function number(word: string | undefined): number {
  const value = Number(word)
  if (word === undefined || !Number.isFinite(value))
    throw new CommandError(`expected a number, got '${word ?? ''}'`)
  return value
}

/** Returns the indexes of the nodes that a command names. */
export function nodesNamed(words: readonly string[]): number[] {
  return words.filter((word) => /^n\d+$/.test(word)).map(nodeIndex)
}

/**
 * The fault commands, by verb. Starting and stopping a node take time, so their promises only
 * settle while virtual time is being advanced.
 */
const faults: ReadonlyMap<string, (fabric: Fabric, words: readonly string[]) => unknown> = new Map([
  ['start', (fabric, [node]) => fabric.starting(nodeIndex(node))],
  ['stop', (fabric, [node]) => fabric.stopping(nodeIndex(node))],
  ['crash', (fabric, [node, how]) => fabric.crash(nodeIndex(node), { silent: how === 'silent' })],
  [
    'restart',
    (fabric, [node]) => {
      fabric.crash(nodeIndex(node))
      return fabric.starting(nodeIndex(node))
    },
  ],
  ['partition', (fabric, nodes) => fabric.partition(...partitionGroups(nodes))],
  ['cut', (fabric, [from, to]) => fabric.cut(nodeIndex(from), nodeIndex(to))],
  ['heal', (fabric) => fabric.heal()],
  ['flap', (fabric, [a, b]) => fabric.flap(nodeIndex(a), nodeIndex(b))],
  ['stall', (fabric, [node, time]) => fabric.stall(nodeIndex(node), durationMs(time))],
  ['skew', (fabric, [node, seconds]) => fabric.skew(nodeIndex(node), number(seconds))],
  ['drift', (fabric, [node, rate]) => fabric.drift(nodeIndex(node), number(rate))],
])

/**
 * Executes a command that injects a fault or ends one.
 *
 * @returns A promise if the command takes time, true if it is already done, and undefined if the
 *   verb is not a fault command.
 * @throws {CommandError} If the command's arguments are invalid.
 */
export function inflict(
  fabric: Fabric,
  [verb = '', ...rest]: readonly string[],
): Promise<void> | true | undefined {
  const cause = faults.get(verb)
  if (cause === undefined) return undefined
  const change = cause(fabric, rest)
  return change instanceof Promise ? change : true
}

function partitionGroups(words: readonly string[]): number[][] {
  const groups: number[][] = [[]]
  for (const word of words) {
    if (word === '|') groups.push([])
    else groups.at(-1)?.push(nodeIndex(word))
  }
  return groups.filter((group) => group.length > 0)
}
