/**
 * Applies a contract to the inputs of runs. These are no methods of `ContractChecks`, so that a
 * bundle without a worker leaves them out.
 */
import { conformReceived, encodeJson, RawJson, workflowQueue } from '../../wire/browser.ts'
import type { ContractChecks } from './checks.ts'
import { withFirstValues } from './first-values.ts'
import { PLAIN_JSON, RICH_VALUES } from './value-forms.ts'

interface StartInput {
  readonly value: unknown
  /** The value in a form that can be stored, if the schema has changed it. */
  readonly validated?: RawJson | undefined
}

/**
 * Validates the input with which a run starts. Resolves with undefined if it has no schema.
 * @throws SchemaError
 */
export async function startInput(
  checks: ContractChecks,
  workflow: string,
  json: unknown,
): Promise<StartInput | undefined> {
  const queue = workflowQueue(workflow)
  const schema = checks.payloadSchema(queue)
  if (schema === undefined) return undefined
  const before = taggedText(checks.decodeFor(queue, json))
  const { value } = await conformReceived(
    schema,
    checks.decodeFor(queue, json),
    'payload',
    `message of ${queue}`,
  )
  const after = taggedText(value)
  return {
    value,
    validated: after === undefined || after === before ? undefined : new RawJson(after),
  }
}

/**
 * Returns the input of a run that has begun. The schema may have changed since, so it supplies
 * its defaults and transformations where it can, but refuses nothing.
 * @param validated The stored form of what {@link startInput} gave.
 */
export async function replayInput(
  checks: ContractChecks,
  workflow: string,
  json: unknown,
  validated: unknown,
): Promise<unknown> {
  const first = RICH_VALUES.decode(validated)
  try {
    const now = await startInput(checks, workflow, json)
    return withFirstValues(now === undefined ? json : now.value, first)
  } catch {
    return first ?? checks.decodeFor(workflowQueue(workflow), json)
  }
}

/**
 * Validates the input with which a run continues as a new one, and returns its stored forms.
 * @throws SchemaError, EncodingError
 */
export async function nextInput(
  checks: ContractChecks,
  workflow: string,
  given: unknown,
): Promise<{ json: unknown; validated: unknown }> {
  const sent = await checks.sending(workflowQueue(workflow), given, (kept) => kept)
  const json = PLAIN_JSON.asReceived(sent)
  return { json, validated: (await startInput(checks, workflow, json))?.validated }
}

/** Returns undefined for a value that cannot be stored, such as one with a function. */
function taggedText(value: unknown): string | undefined {
  try {
    return encodeJson(RICH_VALUES.encode(value))
  } catch {
    return undefined
  }
}
