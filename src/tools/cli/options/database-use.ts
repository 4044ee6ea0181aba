/** Knows what the running command may do with a database on which it asks no node. */
import type { Command } from 'commander'
import type { PassiveNode } from '../../../node/app/index.ts'
import { verboseWanted } from '../output/outcome.ts'

/**
 * `none` is for commands that need a real node. A publication to a passive one would be lost, for
 * example, and `release check` must wait for the first replica.
 */
type DatabaseUse = 'none' | 'reads' | 'changes'

/** A subcommand without an entry has that of its group. */
const USES: ReadonlyMap<string, DatabaseUse> = new Map([
  ...['doctor', 'explain queue', 'investigate', 'logs', 'trace', 'what', 'work'].map(
    using('reads'),
  ),
  ...['act', 'audit', 'console', 'dashboard', 'event', 'job', 'mcp'].map(using('changes')),
  ...['queue', 'workflow'].map(using('changes')),
  ...['queue receive', 'trace call'].map(using('none')),
])

function using(use: DatabaseUse) {
  return (command: string) => [command, use] as const
}

let running: { readonly use: DatabaseUse; readonly isVerbose: boolean } = {
  use: 'none',
  isVerbose: false,
}
let started: { readonly key: string; readonly node: Promise<PassiveNode> } | undefined

/** Call this before the action of a command. */
export function noteCommand(acting: Command): void {
  const [group, name] = [acting.parent?.parent ? acting.parent.name() : '', acting.name()]
  const use = USES.get(`${group} ${name}`.trim()) ?? USES.get(group) ?? 'none'
  running = { use, isVerbose: verboseWanted(acting.optsWithGlobals()) }
}

export function runningCommand(): typeof running {
  return running
}

/** A command has one passive node at a time. A start that fails is repeated by the next call. */
export async function keptPassiveNode(
  key: string,
  start: () => Promise<PassiveNode>,
): Promise<PassiveNode> {
  if (started?.key !== key) started = { key, node: stopPassiveNode().then(start) }
  const attempt = started
  try {
    return await attempt.node
  } catch (error) {
    if (started === attempt) started = undefined
    throw error
  }
}

export function hasPassiveNode(): boolean {
  return started !== undefined
}

/** Never rejects. */
export async function stopPassiveNode(): Promise<void> {
  const last = started
  started = undefined
  await last?.node.then((node) => node.stop()).catch(() => {})
}
