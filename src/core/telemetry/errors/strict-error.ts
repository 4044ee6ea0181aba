/**
 * The strict form of an error has its place, its class and its codes, and nothing of its message:
 *
 *     step 'save' failed: DatabaseError [SQLSTATE 23514] (message withheld)
 *
 * No rule can recognise every value in free text, so this file works the other way round. It keeps
 * only the words that it knows.
 */
import { NODE_STOPPED_TEXT } from '../../base/index.ts'
import {
  CALLER_DISCONNECTED,
  CONSUMER_DISCONNECTED,
  CONSUMER_SILENT,
  CONSUMER_STOPPED,
  FAILED_STEP,
  type StoredError,
} from '../../wire/index.ts'
import { signOfEnding } from '../doctor/cases.ts'
import { signOfRemedy } from '../doctor/error-remedies.ts'

export const WITHHELD_TEXT = '(message withheld)'
const READ_CHARACTERS_MAX = 2_000
const PLACES_MAX = 5
const CODES_MAX = 4

/** MPREG itself writes these in place of an error, and some of its code decides by them. */
export const OWN_REASONS: ReadonlySet<string> = new Set([
  '',
  CONSUMER_DISCONNECTED,
  CONSUMER_SILENT,
  CONSUMER_STOPPED,
  'All deliveries failed',
  'Max retries exceeded',
  'No subscribers',
  'Rejected by consumer',
  'a newer run has the same replaceKey',
  'an operator cancelled it',
  'cancelled',
  'expired',
  'failed',
  'it has not ended within its timeoutMs',
  'it waited longer than the message_ttl_seconds of its queue',
  'it was purged, deleted, replaced, or moved to another queue',
  'its consumer gave it back without an error',
  'its subscriber has gone',
  'not finished',
  'other errors',
  'the client stopped waiting',
  'the load failed',
  'the run that was waiting for it no longer needs it',
])

export const FAILED_HOOK = /^the hook for run \S{1,128} has failed, and is called again: /
const OTHER_PLACE =
  /^(?:HTTP \d{3}(?:: |, after it logged |$)|RPC execution failed: |(?:it waited for )?job \S{1,128} of queue \S{1,256} (?:which )?(?:failed|was cancelled|expired): )/
/** The code is a constant or a number, and the field is one of the application's schema. */
const PROTOCOL_PLACE =
  /^(?:GraphQL|JSON-RPC|tRPC) (?:error|refusal)(?: [A-Z_]{3,48}| -?\d{1,5}| P\d{4}| in [\w.:]{1,130})?(?:: |$)/
const PLACES = [FAILED_STEP, FAILED_HOOK, OTHER_PLACE, PROTOCOL_PLACE]
/** Any other first word may be a value, as in "Ada: no such customer". */
const CLASS = /^(?:(?:[A-Z]\w{0,60})?(?:Error|Exception)|error)(?=: |$| [A-Z\d_]{1,64}$)/
const IDENTIFIER = /^[\w$.-]{1,64}$/
const STRICT_FORM = /^[\w$.-]{1,64}(?: \[[\w$., -]{1,400}\])? \(message withheld\)/

const KNOWN_CODE =
  /\b(?:E(?:ACCES|ADDRINUSE|ADDRNOTAVAIL|AI_AGAIN|AUTH|BUSY|CONN(?:ABORTED|REFUSED|RESET)|EXIST|(?:HOST|NET)UNREACH|[MN]FILE|NO(?:BUFS|ENT|MEM|SPC|TFOUND)|PERM|PIPE|(?:SOCKET)?TIMEDOUT)|(?:UND_ERR|ERR|ER|SQLITE|CERT)_[A-Z_]{1,40}|SQLSTATE \d[\dA-Z]{4}|(?:HTTP|status(?: code)?) [1-5]\d\d|(?<=[eE]rror )[\dP][\dA-Z]{2}\d\d$)\b/g

const SQLSTATE = /^(?:\d[\dA-Z]|F0|HV|P0|XX)[\dA-Z]{3}$/
/** MPREG's measurements and clients look for these inside a text. */
const OWN_PHRASES = [CALLER_DISCONNECTED, NODE_STOPPED_TEXT]

/**
 * Returns the strict form of an error's text. A text that begins with a strict form is cut after
 * it, so the function can be applied again, also when a ciphertext follows.
 * @param error The error itself, if it is known. Its text seldom has its class or its code.
 */
export function strictErrorText(text: string, error?: StoredError): string {
  const [place, rest] = splitPlace(text.slice(0, READ_CHARACTERS_MAX))
  if (OWN_REASONS.has(rest)) return place + rest
  const [known] = STRICT_FORM.exec(rest) ?? []
  if (known !== undefined) return place + known
  const chain = chainOf(error)
  const telling = chain.findLast((one) => codesOf(one).length > 0) ?? chain[0]
  const name = telling && IDENTIFIER.test(telling.name) ? telling.name : CLASS.exec(rest)?.[0]
  const words = [...chain.map(({ message }) => message), rest].join('\n')
  const codes = new Set([
    ...(telling === undefined ? [] : codesOf(telling)),
    ...(words.match(KNOWN_CODE) ?? []),
    ...OWN_PHRASES.filter((phrase) => words.includes(phrase)),
  ])
  const kept = [...codes].slice(0, CODES_MAX)
  // The doctor must come to the same conclusions as with the whole text.
  for (const sign of [signOfRemedy(words), signOfEnding(words)])
    if (
      sign !== undefined &&
      !kept.some((code) => ` ${code} `.includes(` ${sign} `)) &&
      sign !== name
    )
      kept.push(sign)
  const listed = kept.length === 0 ? '' : ` [${kept.join(', ')}]`
  return `${place}${name ?? 'Error'}${listed} ${WITHHELD_TEXT}`
}

export function splitPlace(text: string): [place: string, rest: string] {
  let end = 0
  for (let left = PLACES_MAX; left > 0; left--) {
    const rest = text.slice(end)
    end += PLACES.find((place) => place.test(rest))?.exec(rest)?.[0].length ?? 0
  }
  return [text.slice(0, end), text.slice(end)]
}

/** Returns an error and its causes, without those that only say where it has happened. */
function chainOf(error: StoredError | undefined): StoredError[] {
  if (error === undefined) return []
  const isWrapper = error.cause && (error.code === 'step_failed' || error.code === 'job_failed')
  return [...(isWrapper ? [] : [error]), ...chainOf(error.cause)]
}

function codesOf({ code, numericCode, status, statusCode = Number(status) }: StoredError) {
  const own = String(code ?? numericCode ?? '')
  const named = SQLSTATE.test(code ?? '') ? `SQLSTATE ${own}` : own
  const isStatus = Number.isInteger(statusCode) && statusCode >= 100 && statusCode < 600
  return [...(IDENTIFIER.test(own) ? [named] : []), ...(isStatus ? [`HTTP ${statusCode}`] : [])]
}
