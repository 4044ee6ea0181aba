/**
 * The environment variable of each setting. All names follow one rule: `MPREG_` plus the setting's
 * name in upper case, with two underscores before each field of a table.
 */
import type { AnyKind, Fields } from './kinds.ts'
import { snakeCase } from './report.ts'
import { type Subsystem, sections, settingFields } from './schema.ts'

export interface SettingVariable {
  readonly name: string
  /** The path of the setting as written in a file, such as `['persistence_config', 'mode']`. */
  readonly path: readonly string[]
  readonly kind: AnyKind
}

/**
 * Returns all setting variables in the order of the settings. Code-only settings have no variable,
 * and a table has only the variables of its fields.
 */
export function settingVariables(
  fields: Fields = settingFields,
  above: readonly string[] = [],
): readonly SettingVariable[] {
  return Object.entries(fields).flatMap(([key, { kind }]) => {
    const path = [...above, snakeCase(key)]
    if (kind.isTable === true) return settingVariables(kind.fields, path)
    return kind.isCodeOnly ? [] : [{ name: variableName(path), path, kind }]
  })
}

/** Returns undefined if the variable is no setting. */
export function subsystemOfVariable(variable: string): Subsystem | undefined {
  return (Object.keys(sections) as Subsystem[]).find((subsystem) =>
    settingVariables(sections[subsystem].fields).some(({ name }) => name === variable),
  )
}

export function variableName(path: readonly string[]): string {
  const name = path.join('__').toUpperCase()
  return otherMeanings.has(`MPREG_${name}`) ? `MPREG_NODE_${name}` : `MPREG_${name}`
}

/** Variables that configure commands, tests and the process rather than a node. */
const otherMeanings: ReadonlySet<string> = new Set([
  'MPREG_URL',
  'MPREG_MONITORING_URL',
  'MPREG_MONITORING_TOKEN',
  'MPREG_REGISTRY',
  'MPREG_FEDERATION_CONFIG',
  'MPREG_CLI_VERBOSE',
  'MPREG_ENCRYPTION_KEYS',
  'MPREG_ENCRYPTION_MODULE',
  'MPREG_PORT_LOCK_DIR',
  'MPREG_DISABLED_PATCHES',
  'MPREG_PICTURE',
  'MPREG_PRELOADED_IN',
  'MPREG_PROCESS',
  'MPREG_SUPERVISOR_PID',
])

/** Returns whether an `MPREG_` variable serves some purpose other than a node setting. */
export function isOtherVariable(name: string, text: string): boolean {
  return otherMeanings.has(name) || /^MPREG_(?:DEBUG|TEST)_/.test(name) || isServiceLink(name, text)
}

/**
 * Detects the service link variables that Kubernetes sets in every container for each service in
 * its namespace. A service named `mpreg` produces `MPREG_PORT=tcp://10.0.0.7:7400`, for example.
 */
function isServiceLink(name: string, text: string): boolean {
  return (
    /_SERVICE_(?:HOST|PORT(?:_\w+)?)$|_PORT_\d+_(?:TCP|UDP|SCTP)(?:_\w+)?$/.test(name) ||
    /^(?:tcp|udp|sctp):\/\/[^/]+:\d+$/.test(text)
  )
}
