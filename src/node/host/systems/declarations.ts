/**
 * Everything that can be derived from system definitions without a node: which systems are loaded,
 * and their combined declarations.
 */

import type {
  ActionDefinition,
  System,
  SystemDefinition,
  SystemHost,
} from '../../../cluster/contract/index.ts'
import { type BuiltinFunctions, createBuiltinFunctions } from '../../../core/rpc/index.ts'
import type { Settings, Subsystem } from '../../../core/settings/index.ts'
import {
  createLogScopes,
  type LogScopes,
  type SystemDoctor,
} from '../../../core/telemetry/index.ts'
import { InvalidOptionError } from '../../../core/wire/index.ts'
import { definitions } from './definitions.ts'

type Create = (host: SystemHost) => System

/** The factory function of each loaded definition. */
const loaded = new WeakMap<SystemDefinition, Create>()

/** The definitions that were loaded in full, so that they work with any settings. */
const fullyLoaded = new WeakSet<SystemDefinition>()

/**
 * Loads the code of systems. If settings are given, only the systems that they enable are loaded.
 */
export async function loadSystems(
  all: readonly SystemDefinition[] = definitions,
  settings?: Settings,
): Promise<void> {
  await Promise.all(
    all.map(async (definition) => {
      if (definition.load === undefined || fullyLoaded.has(definition)) return
      if (settings === undefined || definition.isOn?.(settings) !== false)
        loaded.set(definition, await definition.load(settings))
      if (settings === undefined) fullyLoaded.add(definition)
    }),
  )
}

/** Creates a system for a node. Returns undefined if the settings disable it. */
export function createdSystem(definition: SystemDefinition, host: SystemHost): System | undefined {
  if (definition.isOn?.(host.settings) === false) return undefined
  return definition.create?.(host) ?? (loaded.get(definition) as Create)(host)
}

/** The sections of the settings table that apply to every node. */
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

/** The combined declarations of a node's system definitions. */
export interface Declarations {
  readonly definitions: readonly SystemDefinition[]
  /** The subsystems that the node has. Settings of any other subsystem have no effect. */
  readonly subsystems: ReadonlySet<Subsystem>
  readonly logScopes: LogScopes
  readonly builtins: BuiltinFunctions
  readonly waitingFunctions: ReadonlySet<string>
  /** See {@link SystemDefinition.includedRights}. */
  readonly includedRights: Readonly<Record<string, readonly string[]>>
  readonly doctors: readonly SystemDoctor[]
}

/**
 * @param own The user's systems, which come after the built-in ones.
 * @throws {InvalidOptionError} If one of the user's definitions is invalid.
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

/** The kinds of explanation that every node has. */
const HOST_KINDS = ['function', 'route', 'peer', 'topic']

/**
 * @throws {InvalidOptionError} If a definition is invalid. The error names the first such system
 *   and the reason.
 */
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
 * Validates action names, which become parts of URL paths.
 * @param known The actions of other systems. This system's actions are added to the set.
 * @throws {InvalidOptionError} If a name is invalid or already taken.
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
