/**
 * What follows from the definitions of systems without a node: which are loaded, and what they
 * declare together.
 */
import { type BuiltinFunctions, createBuiltinFunctions } from '../../rpc/index.ts'
import type { Settings, Subsystem } from '../../settings/index.ts'
import type {
  ActionDefinition,
  System,
  SystemDefinition,
  SystemHost,
} from '../../systems/contract/index.ts'
import { createLogScopes, type LogScopes, type SystemDoctor } from '../../telemetry/index.ts'
import { InvalidOptionError } from '../../wire/index.ts'
import { definitions } from '../definitions.ts'

type Create = (host: SystemHost) => System

/** What loaded definitions create their systems with. */
const loaded = new WeakMap<SystemDefinition, Create>()

/** Those loaded for nodes with any settings. */
const loadedWhole = new WeakSet<SystemDefinition>()

/** Loads the code of systems, of a node those that are on. */
export async function loadSystems(
  all: readonly SystemDefinition[] = definitions,
  settings?: Settings,
): Promise<void> {
  await Promise.all(
    all.map(async (definition) => {
      if (definition.load === undefined || loadedWhole.has(definition)) return
      if (settings === undefined || definition.isOn?.(settings) !== false)
        loaded.set(definition, await definition.load(settings))
      if (settings === undefined) loadedWhole.add(definition)
    }),
  )
}

/** Creates a system for a node; undefined: the settings switch it off. */
export function createdSystem(definition: SystemDefinition, host: SystemHost): System | undefined {
  if (definition.isOn?.(host.settings) === false) return undefined
  return definition.create?.(host) ?? (loaded.get(definition) as Create)(host)
}

/** Parts of the settings table that every node has. */
const HOST_SUBSYSTEMS: readonly Subsystem[] = [
  'node',
  'logging',
  'transport',
  'rpc',
  'pubsub',
  'peers',
  'gossip',
  'federation',
  'routing',
  'tracing',
  'monitoring',
  'management',
]

/** What the definitions of a node say together. */
export interface Declarations {
  readonly definitions: readonly SystemDefinition[]
  /** Settings of others have no effect. */
  readonly subsystems: ReadonlySet<Subsystem>
  readonly logScopes: LogScopes
  readonly builtins: BuiltinFunctions
  readonly waitingFunctions: ReadonlySet<string>
  /** See {@link SystemDefinition.includedRights}. */
  readonly includedRights: Readonly<Record<string, readonly string[]>>
  readonly doctors: readonly SystemDoctor[]
}

/**
 * @param own systems of the user, after those of every node.
 * @throws InvalidOptionError
 */
export function declarationsOf(own: readonly SystemDefinition[] = []): Declarations {
  checkDefinitions(own)
  const all = [...definitions, ...own]
  return {
    definitions: all,
    subsystems: new Set([...HOST_SUBSYSTEMS, ...all.flatMap(({ settings = [] }) => settings)]),
    logScopes: createLogScopes(...all.map(({ logScopes = {} }) => logScopes)),
    builtins: createBuiltinFunctions(all.map(({ functions = {} }) => functions)),
    waitingFunctions: new Set(all.flatMap(({ waitingFunctions = [] }) => waitingFunctions)),
    includedRights: Object.assign({}, ...all.map(({ includedRights }) => includedRights)),
    doctors: all.flatMap(({ doctor = [] }) => doctor),
  }
}

/** Kinds of explanations that every node has. */
const HOST_KINDS = ['function', 'route', 'peer', 'topic']

/** @throws InvalidOptionError naming the first system that can not be one of a node, and why */
function checkDefinitions(own: readonly SystemDefinition[]): void {
  if (!Array.isArray(own))
    throw new InvalidOptionError("option 'systems' of a node must be a list of system definitions")
  const names = new Set(definitions.map(({ name }) => name))
  const kinds = new Set([
    ...HOST_KINDS,
    ...definitions.flatMap(({ explains = [] }) => explains.map(({ kind }) => kind)),
  ])
  const actions = new Set(definitions.flatMap((one) => (one.actions ?? []).map(titleOf)))
  for (const definition of own as readonly Partial<SystemDefinition>[]) {
    const { create, explains = [], load, name } = definition ?? {}
    if (typeof name !== 'string' || !WORD.test(name) || typeof (create ?? load) !== 'function') {
      throw new InvalidOptionError(
        "each of the 'systems' needs a name (lower case letters, digits, - and _) and a function create or load",
      )
    }
    if (names.has(name))
      throw new InvalidOptionError(
        `there are two systems called '${name}'; give yours another name`,
      )
    names.add(name)
    checkActions(name, definition.actions ?? [], actions)
    for (const { kind } of explains) {
      if (!WORD.test(kind))
        throw new InvalidOptionError(
          `system '${name}': an explained kind is one word in lower case, not '${kind}'`,
        )
      if (kinds.has(kind))
        throw new InvalidOptionError(
          `system '${name}': '${kind}' is explained by another part of the node already`,
        )
      kinds.add(kind)
    }
  }
}

const titleOf = ({ name, subject }: ActionDefinition): string => `${subject} ${name}`

/**
 * Their names are parts of paths.
 * @param known those of others, to which these are added.
 * @throws InvalidOptionError
 */
function checkActions(
  system: string,
  actions: readonly ActionDefinition[],
  known: Set<string>,
): void {
  for (const action of actions) {
    const title = titleOf(action)
    if (!WORD.test(action.subject) || !WORD.test(action.name))
      throw new InvalidOptionError(
        `system '${system}': the subject and the name of an action are words in lower case, not '${title}'`,
      )
    if (known.has(title))
      throw new InvalidOptionError(
        `system '${system}': '${title}' is an action of another part of the node already`,
      )
    known.add(title)
  }
}

const WORD = /^[a-z][a-z0-9_-]{0,63}$/
