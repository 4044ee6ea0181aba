/**
 * Decides which modules share a file of the package.
 *
 * Left alone, the bundler makes a file for each combination of importers. A starting node then
 * loads two hundred files, and each costs a third of a millisecond. Here, modules share a file if
 * the same kinds of programs load them. A module is loaded by at least the programs that load its
 * importers, so these files never import each other in a cycle.
 */
import path from 'node:path'
import type { OutputChunk } from 'rolldown'

const NODE = 'node/lifecycle/create-node'

/**
 * What a node with default settings loads before it listens. A module that is missing here still
 * works, from files of its own.
 */
export const NODE_MODULES: readonly string[] = [
  NODE,
  'node/monitoring/meters',
  'node/persistence/running-persistence',
  'node/presence/node-presence',
  'node/silences/silences',
  'node/tokens/node-tokens',
  'systems/commands/running-commands',
  'systems/discovery/running-discovery',
  'systems/dns/running-dns',
  'systems/queue/running-queues',
]

/** Kinds of programs besides the entries of the package. */
const PROGRAMS: Readonly<Record<string, readonly string[]>> = {
  node: NODE_MODULES,
  monitoring: [...NODE_MODULES, 'node/monitoring/node-monitoring'],
  server: [...NODE_MODULES, 'cli/server'],
  call: ['cli/client'],
}

/**
 * The other commands, in classes by the code that they need: a small one must not load what a large
 * one shares with a node.
 */
const COMMAND_BYTES_MAX = [250_000, 650_000, Number.POSITIVE_INFINITY]

/**
 * @param chunks of the bundler when it is left alone: they show what each program really needs
 * @returns the name of its group for each module that has one
 */
export function loadGroups(dist: string, chunks: readonly OutputChunk[]): Map<string, string> {
  const byFile = new Map(chunks.map((chunk) => [chunk.fileName, chunk]))
  const chunkOf = (name: string): OutputChunk => {
    const found = chunks.find(({ moduleIds }) => moduleIds.includes(path.join(dist, `${name}.js`)))
    if (found === undefined) throw new Error(`scripts/load-groups.ts names no module: ${name}`)
    return found
  }
  const loadedBy = (roots: readonly OutputChunk[]): Set<OutputChunk> => {
    const loaded = new Set(roots)
    for (const { imports } of loaded)
      for (const chunk of imports.flatMap((file) => byFile.get(file) ?? [])) loaded.add(chunk)
    return loaded
  }

  const node = chunkOf(NODE)
  const hasNoNode = (chunk: OutputChunk): boolean => !loadedBy([chunk]).has(node)
  const programs = new Map<string, Set<OutputChunk>>()
  for (const [name, modules] of Object.entries(PROGRAMS))
    programs.set(name, loadedBy(modules.map(chunkOf)))
  for (const entry of chunks.filter(({ isEntry }) => isEntry).filter(hasNoNode))
    programs.set(entry.name, loadedBy([entry]))

  const commands = chunkOf('cli/commands')
    .dynamicImports.flatMap((file) => byFile.get(file) ?? [])
    .filter(hasNoNode)
  const ofCommands = COMMAND_BYTES_MAX.map((bytesMax) =>
    loadedBy(commands.filter((command) => bytesOf(loadedBy([command])) <= bytesMax)),
  )

  const groups = new Map<string, string>()
  const groupNames = new Map<string, string>()
  for (const chunk of chunks) {
    const names = [...programs].filter(([, loaded]) => loaded.has(chunk)).map(([name]) => name)
    if (names.length === 0 || chunk.isEntry) continue
    const key = [...names, ofCommands.findIndex((loaded) => loaded.has(chunk))].join()
    const group = groupNames.get(key) ?? `${path.basename(names[0] as string)}-${groupNames.size}`
    groupNames.set(key, group)
    for (const id of chunk.moduleIds) groups.set(id, group)
  }
  return groups
}

function bytesOf(chunks: ReadonlySet<OutputChunk>): number {
  return [...chunks].reduce((sum, { code }) => sum + code.length, 0)
}
