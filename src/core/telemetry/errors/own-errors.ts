/**
 * Recognises the errors of MPREG whose advice operators need even if messages are withheld.
 * Applications and libraries use the same class names, so the code must be MPREG's too.
 */
import type { StoredError } from '../../wire/index.ts'

const BLANK = '…'
const PATHS_MAX = 3

interface OwnClass {
  readonly code: RegExp
  /** Set if the message may quote a value. Returns undefined if nothing of it is safe. */
  readonly advice?: (error: StoredError) => string | undefined
}

const OWN_CLASSES = new Map<string, OwnClass>([
  ['EncryptionError', { code: /^encryption_failed$/ }],
  ['JobResultError', { code: /^invalid_job_result$/, advice: withoutQuotation }],
  ['NoMajorityError', { code: /^no_majority$/ }],
  ['NoQueueNodeError', { code: /^no_queue_node$/ }],
  ['NoStorageError', { code: /^no_storage$/ }],
  ['NotStoredError', { code: /^not_stored$/ }],
  ['QueueNotFoundError', { code: /^queue_not_found$/ }],
  ['ResultSchemaError', { code: /^result_mismatch$/ }],
  ['RpcError', { code: /^forbidden$/, advice: refusedRight }],
  ['SchemaError', { code: /^schema_mismatch$/, advice: invalidFields }],
  [
    'StorageError',
    {
      code: /^storage_(?:busy|closed|damaged|exists|foreign|full|in_use|missing|newer|not_writable|unavailable|unfit)$/,
    },
  ],
  // It takes over the code of the system's error.
  ['TransportConnectionError', { code: /^[A-Z_]{1,64}$/ }],
  ['TransportTimeoutError', { code: /^TIMEOUT$/ }],
  ['WorkflowCrashError', { code: /^workflow_crashes$/ }],
  ['WorkflowDefinitionError', { code: /^invalid_workflow$/, advice: withoutQuotation }],
  ['WorkflowNotFoundError', { code: /^workflow_not_found$/ }],
  ['WorkTimeLimitError', { code: /^work_time_limit$/ }],
])

/** Returns the message without values, or undefined if the error is not one of these. */
export function ownAdvice(error: StoredError): string | undefined {
  const own = OWN_CLASSES.get(error.name)
  if (!own?.code.test(error.code ?? '')) return undefined
  return own.advice ? own.advice(error) : error.message
}

/** Like {@link ownAdvice}, with the class and the code by which {@link isOwnLine} knows it. */
export function ownLine(error: StoredError): string | undefined {
  const advice = ownAdvice(error)
  return advice && `${error.name} [${error.code}]: ${advice}`
}

/** Judges a text whose error is not known, such as one from another node. */
export function isOwnLine(text: string): boolean {
  const [, name = '', code] = /^(\w{1,64})(?: \[(\w{1,64})\])?: /.exec(text) ?? []
  const own = OWN_CLASSES.get(name)
  if (own === undefined) return false
  if (code !== undefined) return own.code.test(code)
  // Too many applications have a StorageError for its name to prove anything.
  return own.advice === undefined && name !== 'StorageError'
}

/** In the texts of workers, a cause or a value of the application follows only these. */
const QUOTATION = /( \(| got | returned |valid JSON: ).*/s

function withoutQuotation({ cause, message }: StoredError): string {
  const parts = cause === undefined ? [message] : message.split(` (${cause.message})`)
  if (parts.some((part) => QUOTATION.test(part))) return message.replace(QUOTATION, `$1${BLANK}`)
  return parts.join('')
}

function refusedRight({ details }: StoredError): string | undefined {
  return /^ForbiddenError: (.+)/.exec(typeof details === 'string' ? details : '')?.[1]
}

/** Any other key may be a value, as in a record of customers by their names. */
const FIELD = /^(?:[a-z_$][a-zA-Z_$]{0,40}\d{0,2}|\d{1,3})$/

function invalidFields({ details }: StoredError): string | undefined {
  const issues: unknown = Object(details).schema_issues
  if (!Array.isArray(issues)) return undefined
  const shown = (key: unknown) => (typeof key !== 'object' && FIELD.test(String(key)) ? key : BLANK)
  const paths = issues.slice(0, PATHS_MAX).map((one) => [one?.path].flat().map(shown).join('.'))
  return `the schema refuses ${paths.join(', ')}`
}
