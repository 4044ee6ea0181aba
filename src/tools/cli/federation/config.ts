/**
 * The commands for federation configurations: `discover`, `auto-discovery`, `generate-config`,
 * `validate-config`, `deploy` and `config`. `MPREG_FEDERATION_CONFIG` sets the default
 * configuration file.
 */
import { writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Command } from 'commander'
import { isObject, type JsonObject, memberAt } from '../../../core/base/index.ts'
import { filePath, parseJsonText } from '../../../core/files/index.ts'
import { textOfGivenFile } from '../options/given-file.ts'
import { environmentText } from '../options/option-values.ts'
import {
  type Format,
  type FormatFlags,
  formatOption,
  printBody,
  printJson,
} from '../output/body-output.ts'
import { listAt, namesAt, objectAt, textAt } from '../output/json-value.ts'
import { CommandFailure, isDecorated, UsageError } from '../output/outcome.ts'
import { printResult, remark } from '../output/remark.ts'
import { coloredCell, printTable } from '../output/table.ts'
import { discoverClusters } from './cluster-discovery.ts'
import { inRegistry, timeoutOption, urlComplaint, verify } from './registry-commands.ts'
import { changeRegistry, type RegisteredCluster, registryPath } from './registry-file.ts'
import {
  autoDiscoveryTemplate,
  federationTemplate,
  namedTemplate,
  type TemplateName,
  templateNames,
} from './template.ts'
import {
  type Check,
  isValid,
  type Placeholder,
  placeholdersIn,
  validateFederation,
} from './validation.ts'

interface DiscoverFlags extends FormatFlags {
  readonly config?: string
}

/** Thrown when a configuration still contains template placeholders. */
class PlaceholderError extends CommandFailure {
  readonly code = 'config_placeholder'

  constructor(file: string, placeholders: readonly Placeholder[]) {
    const places = placeholders.map(
      ({ field, line, value }) => `  line ${line}, ${field}: ${value}`,
    )
    const count = places.length === 1 ? 'a placeholder' : `${places.length} placeholders`
    super([`Error: ${file} still has ${count}. Replace them, and deploy again:`, ...places])
  }
}

interface WriteFlags {
  readonly force?: boolean
}

interface DeployFlags {
  readonly dryRun?: boolean
  readonly verify: boolean
  readonly registry?: string
  readonly timeout: number
}

export function declareDiscover(command: Command): void {
  command
    .option('-c, --config <file>', 'configuration file; default: MPREG_FEDERATION_CONFIG')
    .addOption(formatOption('table'))
    .action(async ({ config, format = 'table' }: DiscoverFlags) => {
      const path = config ?? environmentText('MPREG_FEDERATION_CONFIG')
      remark('🔍', 'Discovering fabric clusters...')
      const folder = path === undefined ? '.' : dirname(filePath(path))
      const { clusters, failures, omitted } = await discoverClusters(
        path === undefined ? undefined : configObject(path),
        folder,
      )
      for (const failure of failures) remark('⚠️', `Discovery back end skipped: ${failure}`)
      for (const cluster of omitted) remark('⚠️', `Cluster left out: ${cluster}`)
      if (clusters.length === 0) remark('⚠️', 'No clusters discovered')
      printClusters(clusters, format)
    })
}

export function declareAutoDiscoveryCommands(autoDiscovery: Command): void {
  for (const name of ['run', 'discover'])
    declareDiscover(autoDiscovery.command(name).description('Discover available fabric clusters.'))
  for (const name of ['generate', 'generate-config']) {
    withOutputFile(autoDiscovery.command(name))
      .description('Write a template that has every kind of discovery back end.')
      .action((output: string, flags: WriteFlags) => {
        writeJson(output, autoDiscoveryTemplate(), flags)
        printResult('✅', `Auto-discovery configuration generated: ${output}`)
      })
  }
}

export function declareGenerateConfig(command: Command): void {
  withOutputFile(command).action((output: string, flags: WriteFlags) => {
    writeJson(output, federationTemplate(), flags)
    printResult('✅', `Configuration template generated: ${output}`)
  })
}

export function declareValidateConfig(command: Command): void {
  command
    .argument('[file]', 'configuration file; default: MPREG_FEDERATION_CONFIG')
    .action((file: string | undefined) => {
      validated(configPath(file), { whole: false })
    })
}

export function declareDeploy(command: Command): void {
  inRegistry(command)
    .argument('[file]', 'configuration file; default: MPREG_FEDERATION_CONFIG')
    .option('--dry-run', 'check the configuration, and register nothing')
    .option('--no-verify', 'register clusters even if they cannot be reached')
    .addOption(timeoutOption())
    .action(async (given: string | undefined, flags: DeployFlags) => {
      const file = configPath(given)
      if (flags.dryRun === true) {
        printResult('🔍', 'Running deployment validation (dry-run mode)')
        validated(file, { whole: true })
        printResult('✅', 'Configuration is valid and ready for deployment')
      } else await deploy(validated(file, { whole: true }), flags)
    })
}

export function declareConfigCommands(config: Command): void {
  withOutputFile(
    config.command('template').argument('<name>', `one of ${templateNames.join(', ')}`),
  )
    .description(
      'Write a template: basic for one local cluster, production with strict limits, development with lenient ones.',
    )
    .action((name: string, output: string, flags: WriteFlags) => {
      if (!isTemplateName(name))
        throw new UsageError(
          `There is no template '${name}'; there are ${templateNames.join(', ')}.`,
        )
      writeJson(output, namedTemplate(name), flags)
      printResult('✅', `Generated ${name} template: ${output}`)
    })

  config
    .command('show')
    .description('Print a configuration, or the value of one of its keys.')
    .argument('<file>', 'configuration file')
    .option(
      '--key <key>',
      'print only this key; separate its parts with dots, such as federation.resilience',
    )
    .action((file: string, { key }: { key?: string }) => {
      const { value } = read(file)
      const chosen =
        key === undefined ? value : (memberAt(value, key) ?? memberAt(value, ...key.split('.')))
      if (chosen === undefined) throw new CommandFailure(`Error: ${file} has no key '${key}'.`)
      printJson(chosen)
    })
}

function withOutputFile(command: Command): Command {
  return command
    .argument('<output>', 'file to write')
    .option('--force', 'overwrite an existing file')
}

function isTemplateName(name: string): name is TemplateName {
  return (templateNames as readonly string[]).includes(name)
}

function printClusters(clusters: readonly object[], format: Format): void {
  if (format === 'json') printJson(clusters)
  else if (format === 'compact') {
    if (clusters.length > 0) printBody(JSON.stringify({ cluster: clusters }), 'compact')
  } else {
    const rows = clusters.map((cluster) => {
      const text = (field: string) => textAt(cluster, field) ?? '-'
      const states = [coloredCell(text('status')), coloredCell(text('health'))]
      return [
        text('cluster_id'),
        text('cluster_name'),
        text('region'),
        ...states,
        text('discovery_source'),
        text('bridge_url'),
      ]
    })
    const title = isDecorated(process.stdout) ? '🌍 Fabric Clusters' : 'Fabric Clusters'
    const head = ['Cluster ID', 'Name', 'Region', 'Status', 'Health', 'Source', 'Bridge URL']
    printTable({ title, head, rows })
  }
}

/**
 * Validates a configuration file, prints the result of every check, and returns the configuration.
 * If `whole` is set, remaining placeholders are errors too.
 * @throws {CommandFailure} If a check fails.
 */
function validated(file: string, { whole }: { readonly whole: boolean }): JsonObject {
  remark('🔍', `Validating configuration: ${file}`)
  const { text, value: config } = read(file)
  const checks = validateFederation(config)
  const rows = checks.map((check) => [verdictText(check.verdict), check.text])
  printTable({
    title: 'Configuration Validation Results',
    head: ['Status', 'Validation Check'],
    rows,
  })
  if (!isValid(checks)) {
    printResult('❌', 'Configuration validation failed!')
    const failed = checks.filter(({ verdict }) => verdict === 'failed').length
    throw new CommandFailure(`Error: ${file}: ${failed} of ${checks.length} checks failed.`)
  }
  const placeholders = whole ? placeholdersIn(text) : []
  if (placeholders.length > 0) throw new PlaceholderError(file, placeholders)
  printResult('✅', 'Configuration validation passed!')
  return objectAt(config)
}

function verdictText(verdict: Check['verdict']): string {
  const signs = { passed: '✅', failed: '❌', warning: '⚠️' }
  return isDecorated(process.stdout)
    ? signs[verdict]
    : { passed: 'ok', failed: 'FAILED', warning: 'warning' }[verdict]
}

/**
 * Registers every reachable cluster of the configuration.
 * @throws {CommandFailure} If any cluster could not be registered.
 */
async function deploy(config: JsonObject, flags: DeployFlags): Promise<void> {
  const resilience = memberAt(config, 'federation', 'resilience', 'enabled') !== false
  const candidates = await Promise.all(
    listAt(config, 'clusters').map(async (entry) => {
      const cluster = clusterOf(objectAt(entry), resilience)
      return { cluster, obstacle: await obstacleTo(cluster, flags) }
    }),
  )
  const fit = candidates
    .filter(({ obstacle }) => obstacle === undefined)
    .map(({ cluster }) => cluster)
  const before = await changeRegistry(registryPath(flags.registry), (clusters) => ({
    ...clusters,
    ...Object.fromEntries(fit.map((cluster) => [cluster.cluster_id, cluster])),
  }))
  const rows = candidates.map(({ cluster: { cluster_id, region, server_url }, obstacle }) => {
    const outcome = obstacle ?? (before[cluster_id] === undefined ? 'registered' : 'updated')
    return [cluster_id, region, server_url, outcome]
  })
  printTable({ title: 'Deployment', head: ['Cluster', 'Region', 'Server', 'Outcome'], rows })
  const failed = candidates.length - fit.length
  if (failed > 0)
    throw new CommandFailure(
      `Error: ${failed} of ${candidates.length} clusters could not be deployed.`,
    )
  printResult('✅', `Deployed ${candidates.length} clusters`)
}

/** Returns the reason why a cluster cannot be registered, or undefined if it can. */
async function obstacleTo(
  cluster: RegisteredCluster,
  flags: DeployFlags,
): Promise<string | undefined> {
  const wrong = urlComplaint(cluster)
  if (wrong !== undefined || !flags.verify) return wrong
  try {
    await verify(cluster, flags.timeout)
    return undefined
  } catch (error) {
    if (!(error instanceof CommandFailure)) throw error
    return error.message.replace(/^Error: /, '')
  }
}

/** Converts a cluster entry of a validated configuration to a registry entry. */
function clusterOf(entry: JsonObject, resilience: boolean): RegisteredCluster {
  const text = (field: string) => textAt(entry, field) ?? ''
  const monitoringUrl = textAt(entry, 'monitoring_url')
  return {
    cluster_id: text('cluster_id'),
    cluster_name: text('cluster_name'),
    region: text('region'),
    server_url: text('server_url'),
    bridge_url: text('bridge_url'),
    ...(monitoringUrl !== undefined && { monitoring_url: monitoringUrl }),
    resilience,
    registered_at: Date.now() / 1000,
    tags: objectAt(entry, 'tags'),
    resources: namesAt(entry, 'resources') ?? [],
  }
}

function configPath(given: string | undefined): string {
  const path = given ?? environmentText('MPREG_FEDERATION_CONFIG') ?? ''
  if (path === '')
    throw new UsageError('Pass a configuration file, or set MPREG_FEDERATION_CONFIG.')
  return path
}

function configObject(file: string): JsonObject {
  const { value: config } = read(file)
  if (!isObject(config))
    throw new CommandFailure(
      `Error: ${file} is not a configuration, because it is not a JSON object.`,
    )
  return config
}

/**
 * Reads and parses a JSON file.
 * @throws {UsageError} If the file does not exist.
 * @throws {CommandFailure} If it is not valid JSON.
 */
function read(file: string): { readonly text: string; readonly value: unknown } {
  const text = textOfGivenFile(file)
  try {
    return { text, value: parseJsonText(text) }
  } catch (error) {
    throw new CommandFailure(`Error: ${file} is not valid JSON: ${(error as Error).message}`, {
      cause: error,
    })
  }
}

/**
 * Writes a value to a file as JSON.
 * @throws {CommandFailure} If the file exists and `force` is not set, or if it cannot be written.
 */
function writeJson(file: string, value: JsonObject, { force = false }: WriteFlags): void {
  try {
    writeFileSync(file, `${JSON.stringify(value, null, 2)}\n`, { flag: force ? 'w' : 'wx' })
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    const reason =
      code === 'EEXIST'
        ? 'exists already. Name another file, or overwrite it with --force.'
        : `cannot be written: ${message}`
    throw new CommandFailure(`Error: ${file} ${reason}`, { cause: error })
  }
}
