/** The checks of requests to runs. A page that sends none does not bundle them. */
import { InvalidOptionError, workflowQueue } from '../../wire/browser.ts'
import type { ContractChecks } from './checks.ts'
import type { RequestSchemas } from './schemas.ts'

/**
 * Returns the stripped input of a request, or a promise of it.
 * @throws SchemaError, EncodingError, InvalidOptionError
 */
export function requestInput(
  checks: ContractChecks,
  workflow: string,
  name: string,
  input: unknown,
): unknown {
  const schema = requestSchemas(checks, workflow, name)?.input
  if (schema === undefined) return checks.encodeFor(workflowQueue(workflow), input)
  return checks.checkOutgoing(schema, input, `request ${name}`, (kept) => kept)
}

/** @throws {InvalidOptionError} If the workflow lists its requests, and this is not among them. */
export function requestSchemas(
  checks: ContractChecks | undefined,
  workflow: string,
  name: string,
): RequestSchemas | undefined {
  const declared = checks?.tables.workflows[workflow]?.requests
  if (declared === undefined || Object.hasOwn(declared, name)) return declared?.[name]
  throw new InvalidOptionError(
    `the contract has no request '${name}' for workflow '${workflow}': use one of [${Object.keys(declared).join(', ')}], or add it`,
  )
}
