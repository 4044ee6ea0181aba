/**
 * Settings: one table (schema.ts) from which the types, the checks, the command-line options and
 * the guide follow.
 *
 * Start reading at schema.ts. {@link operatorSettings} reads a file, the environment and options,
 * {@link resolveSettings} takes what code gives; both return complete, normalised settings or throw
 * one {@link SettingsError} that names every problem. {@link readRoutingSettings} reads what a node
 * can take up while it runs.
 */

export { type ChangedSettings, changedSettings } from './changed-settings.ts'
export { fabricLimits, UNPROVED } from './credential-rules.ts'
export type { SettingsFormat } from './document.ts'
export { settingsFromEnvironment } from './environment.ts'
export type { GivenSetting } from './layers.ts'
export * from './operator-settings.ts'
export {
  adviceOnOption,
  givenByOptions,
  problemsOfOptions,
  type StartOption,
  serverStartOptions,
} from './options.ts'
export {
  camelCase,
  SettingsError,
  type SettingsProblem,
  type SettingsProblemCode,
  snakeCase,
} from './report.ts'
export {
  type ResolvedSettings,
  type ResolveOptions,
  resolveSettings,
  settingsDocument,
} from './resolve.ts'
export * from './routing-settings.ts'
export type {
  FederationConfig,
  PersistenceConfig,
  PortCallback,
  Settings,
  SettingsInput,
  Subsystem,
} from './schema.ts'
export * from './shown-settings.ts'
export type { DiscoveryScope, RouteKeyProvider, RouteKeyRefresh } from './structures.ts'
export * from './watched-file.ts'
