/**
 * The settings module. One table (schema.ts) defines all settings, and the types, validation,
 * command-line options and guide are derived from it.
 *
 * Start reading at schema.ts. {@link operatorSettings} reads a file, the environment and
 * command-line options, and {@link resolveSettings} takes settings given in code. Both return
 * complete, normalised settings, or throw a single {@link SettingsError} that lists every problem.
 * {@link readRoutingSettings} reads the settings that a running node can reload.
 */

export type { DiscoveryScope } from './access-structures.ts'
export { type ChangedSettings, changedSettings } from './changed-settings.ts'
export { hasLastingName } from './database-rules.ts'
export type { SettingsFormat } from './document.ts'
export { givenByEnvironment, settingsFromEnvironment } from './environment.ts'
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
export {
  ANONYMOUS,
  checkTokenFileRights,
  fabricLimits,
  problemOfAddedToken,
  UNPROVED,
} from './rights-rules.ts'
export type { RouteKeyProvider, RouteKeyRefresh } from './route-structures.ts'
export * from './routing-settings.ts'
export type {
  FederationConfig,
  PersistenceConfig,
  PortCallback,
  Settings,
  SettingsInput,
  Subsystem,
} from './schema.ts'
export { settingFields } from './schema.ts'
export * from './shown-settings.ts'
export { subsystemOfVariable } from './variables.ts'
export * from './watched-file.ts'
