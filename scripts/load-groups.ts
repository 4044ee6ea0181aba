/**
 * Decides which modules are bundled into the same file of the package.
 *
 * By default, the bundler creates one file for each combination of importers. A node then loads two
 * hundred files at startup, at a third of a millisecond each. Here, modules share a file if the
 * same kinds of programs load them. Every program that loads a module also loads its imports, so
 * the resulting files never import each other in a cycle.
 */
import path from 'node:path'
import type { OutputChunk } from 'rolldown'

const NODE = 'node/app/lifecycle/create-node'
const SELF_DIAGNOSIS = 'node/diagnosis/fabric-problems/self-diagnosis'

/**
 * The modules that a node with default settings loads while it starts. A module that is
 * missing from this list still works, but is loaded from separate files.
 */
export const NODE_MODULES: readonly string[] = [
  NODE,
  'observe/recording/meters',
  'observe/recording/drivers/watch-drivers',
  'node/management/monitoring/monitoring-loader',
  'cluster/users/node-users',
  'cluster/persistence/running-persistence',
  'cluster/presence/node-presence',
  'observe/silences/silences',
  'cluster/tokens/node-tokens',
  'cluster/commands/running-commands',
  'jobs/server/running-queues',
]

/** The modules that a node may load after its first work. */
export const MONITORING_MODULES: readonly string[] = [
  SELF_DIAGNOSIS,
  'node/management/monitoring/node-monitoring',
]

const JOBS = [...NODE_MODULES, 'jobs/server/served-queues']

/** The kinds of programs to group modules for, in addition to the package's entry points. */
const PROGRAMS: Readonly<Record<string, readonly string[]>> = {
  node: NODE_MODULES,
  application: ['index', ...NODE_MODULES],
  jobs: [...JOBS, 'jobs/server/registry/local-catalog'],
  replica: [...JOBS, 'jobs/server/registry/postgres-catalog', 'node/storage/postgres/storage'],
  diagnosis: [...NODE_MODULES, SELF_DIAGNOSIS],
  monitoring: [...NODE_MODULES, ...MONITORING_MODULES],
  server: [...NODE_MODULES, 'tools/cli/server'],
  worker: ['node/worker/database-worker', 'node/worker/invocation'],
  call: ['tools/cli/client'],
}

/** Entry points that are loaded only beside a node or a client. They would only split groups. */
const ADDITIONS: readonly string[] = ['ai', 'ai-client', 'env', 'register']

/**
 * Size classes for the remaining CLI commands, by the amount of code that they need. The classes
 * keep a small command from loading the code that a large command shares with a node.
 */
const COMMAND_BYTES_MAX = [250_000, 650_000, Number.POSITIVE_INFINITY]

/** A group up to this size joins a neighbour if it can, which saves a file at each start. */
const TINY_BYTES_MAX = 3_000

interface Group {
  readonly name: string
  readonly programs: readonly string[]
  readonly chunks: Set<OutputChunk>
}

/**
 * Assigns modules to groups, each of which becomes one file.
 *
 * @param chunks The bundler's output without grouping, which shows what each program really needs.
 * @returns The group name for each module that belongs to a group.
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
    if (!ADDITIONS.includes(entry.name)) programs.set(entry.name, loadedBy([entry]))

  const commands = chunkOf('tools/cli/commands')
    .dynamicImports.flatMap((file) => byFile.get(file) ?? [])
    .filter(hasNoNode)
  const ofCommands = COMMAND_BYTES_MAX.map((bytesMax) =>
    loadedBy(commands.filter((command) => bytesOf(loadedBy([command])) <= bytesMax)),
  )

  const groups = new Map<string, Group>()
  for (const chunk of chunks) {
    const names = [...programs].filter(([, loaded]) => loaded.has(chunk)).map(([name]) => name)
    if (names.length === 0 || chunk.isEntry) continue
    const classes = ofCommands.flatMap((loaded, at) => (loaded.has(chunk) ? `commands ${at}` : []))
    const key = [...names, ...classes].join()
    const group = groups.get(key) ?? {
      name: `${path.basename(names[0] as string)}-${groups.size}`,
      programs: [...names, ...classes],
      chunks: new Set<OutputChunk>(),
    }
    groups.set(key, group)
    group.chunks.add(chunk)
  }
  const names = new Map<string, string>()
  for (const { chunks, name } of withoutTinyGroups([...groups.values()]))
    for (const { moduleIds } of chunks) for (const id of moduleIds) names.set(id, name)
  return names
}

/**
 * Moves each tiny group into one that all its programs load. The further programs of that one must
 * already load all that the tiny group imports, so they gain only its own bytes.
 */
function withoutTinyGroups(all: readonly Group[]): Group[] {
  let groups = all.toSorted((a, b) => a.programs.length - b.programs.length)
  const covers = (wide: Group | undefined, narrow: Group): boolean =>
    narrow.programs.every((name) => wide?.programs.includes(name))
  const groupOf = (file: string): Group | undefined =>
    groups.find(({ chunks }) => [...chunks].some(({ fileName }) => fileName === file))
  for (const tiny of groups.toReversed()) {
    if (bytesOf(tiny.chunks) > TINY_BYTES_MAX) continue
    const imported = [...tiny.chunks].flatMap(({ imports }) => imports.map(groupOf))
    const others = groups.filter((group) => group !== tiny)
    const target = others.find(
      (group) => covers(group, tiny) && imported.every((one) => one === tiny || covers(one, group)),
    )
    if (target === undefined) continue
    for (const chunk of tiny.chunks) target.chunks.add(chunk)
    groups = others
  }
  return groups
}

function bytesOf(chunks: ReadonlySet<OutputChunk>): number {
  return [...chunks].reduce((sum, { code }) => sum + code.length, 0)
}
