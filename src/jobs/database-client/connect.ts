/** Checks the options of the database client, and creates it. */

import {
  consoleLogWith,
  createRealEnv,
  defaultsRule,
  optionRules as is,
  isOpenTelemetryRegistered,
  type OptionRules,
  optionProblem,
} from '../../core/base/index.ts'
import { contractRule } from '../../core/client/check-options.ts'
import { errorForms, withErrorForms } from '../../core/telemetry/index.ts'
import { InvalidOptionError } from '../../core/wire/index.ts'
import { createKeyring } from '../encryption/index.ts'
import { ClientDatabase } from '../storage/for-clients.ts'
import type { DatabaseClientOptions } from './api.ts'
import { PostgresClient } from './database-client.ts'

const RULES: OptionRules<DatabaseClientOptions> = {
  databaseUrl: is.anything,
  pool: is.anything,
  clusterId: is.text,
  contract: contractRule,
  encryption: is.anything,
  tracer: is.object,
  withholdErrorMessages: is.flag,
  defaults: defaultsRule,
}

export async function connectToDatabase(
  target: string | DatabaseClientOptions,
): Promise<PostgresClient> {
  const options = typeof target === 'string' ? { databaseUrl: target } : target
  return new PostgresClient(...(await clientParts(options)))
}

/** @param more The rules for the options of a subclass. */
export async function clientParts(
  options: DatabaseClientOptions,
  more: object = {},
): Promise<ConstructorParameters<typeof PostgresClient>> {
  const problem = optionProblem('connect', options, { ...RULES, ...more }) ?? sourceProblem(options)
  if (problem !== undefined) throw new InvalidOptionError(problem)
  const { clusterId = 'default-cluster', contract, databaseUrl = '', pool } = options
  const errors = errorForms(options.withholdErrorMessages ?? options.encryption !== undefined)
  const env = createRealEnv({ log: withErrorForms(consoleLogWith(undefined), errors) })
  const keyring = createKeyring(env, options.encryption)
  let { tracer } = options
  if (tracer === undefined && isOpenTelemetryRegistered())
    tracer = (await import('../../core/platform/client-tracer.ts')).createClientTracer(env)
  const database = new ClientDatabase({
    source: pool ?? databaseUrl,
    cluster: clusterId,
    onWarning: (text) => env.log.scope('client').warn(text),
  })
  return [env, { contract, keyring, tracer }, database]
}

/** The messages show neither value, because both can contain a password. */
function sourceProblem({ databaseUrl, pool }: DatabaseClientOptions): string | undefined {
  if (pool === undefined)
    return typeof databaseUrl === 'string' && /^postgres(?:ql)?:\/\//i.test(databaseUrl)
      ? undefined
      : `connect of mpreg/postgres needs a pool, or a databaseUrl that begins with postgres://, and got ${databaseUrl ? 'another kind of URL. For the URL of a node, use mpreg/client' : 'neither. Check that the variable with the URL is set'}`
  if (databaseUrl !== undefined) return 'connect takes either databaseUrl or pool, not both'
  return typeof pool?.connect === 'function' && typeof pool.idleCount === 'number'
    ? undefined
    : "option 'pool' of connect must be a Pool of pg. With any other library, pass databaseUrl; its transactions still work as the option transaction"
}
