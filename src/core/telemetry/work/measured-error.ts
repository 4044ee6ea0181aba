/**
 * The default form of an error's text, which logs and measurements keep. They reach dashboards,
 * alerts and models, so the text loses the parts in which Node.js and HTTP clients quote URLs,
 * headers, bodies and arguments, and those in which databases and validators quote values. It
 * also loses the command line and the output of a failed child process, and bearer tokens. The
 * caller of a function, and the record of a job, get the whole error.
 */
import { copiedText, withoutRandomTokens } from '../../base/index.ts'
import { withoutQuotedValues } from '../errors/quoted-values.ts'

/** A text is cut only after its values are gone, but no more than this is read. */
const READ_CHARACTERS_MAX = 2_000
const BLANK = '…'
/** Most errors have nothing to remove. */
const MAY_QUOTE = /[/?"@%&]| URL|Received |Cannot convert |Invalid header /

/** A quotation mark ends a URL only if one has opened it, and never inside its query. */
const WORD = /(?<=")[^\s"?]+(?:\?\S*)?|[^\s"]*:\/\/\S*|[^\s"]+/g

const ENCODED_URL = /%3A%2F%2F\S*/gi

/** Removes a query, the text that `JSON.parse` refuses, a header, and the argument of `BigInt`. */
const QUOTED_VALUES: readonly (readonly [RegExp, string])[] = [
  [/^([^"]*?)(?:Unexpected token .{3,4}, )?(?:\.{3})?".*(?= is not valid JSON)/s, `$1${BLANK}`],
  [/^([^"]*)".*"(?= is an invalid header )/s, `$1${BLANK}`],
  // These are the words of Bun and Deno.
  [/(?<=Invalid header (?:name|value): |JSON Parse error: Unexpected identifier )['"].*/s, BLANK],
  [/(?<=': Invalid URL )".*/s, BLANK],
  // The argument of `BigInt` may be so long that the end of the message has been cut off.
  [/(?<=Cannot convert )(?!undefined|null)(?:.{1,200}(?= to a BigInt)|.{201,})/s, BLANK],
  // These come last, because they may remove the quotation mark that ends a value.
  [/\?[^\s?=]*=\S*/g, ''],
  // A space in one value has separated the remaining parameters from their URL.
  [/&[\w.-]{1,64}=\S*/g, ''],
]
/** Node.js ends an error about an argument with its value. Applications use that word too. */
const ABOUT_ARGUMENT =
  /\b(?:(?:must|should) (?:not )?be|is invalid|The (?:argument|property|value of))\b/
const RECEIVED = /(?<=\.) Received (?!undefined|null).*/s
/** A parser quotes the whole text that it refuses, which may have no scheme and may have spaces. */
const REFUSED_URL = /(?<=Failed to parse URL from |Invalid URL: ).+/s

/**
 * Node.js, execa and nano-spawn say how a child process has ended, and then quote its command line
 * and its output. Even the first word of a command may be a secret, as in `PGPASSWORD=…`.
 */
const FAILED_COMMAND =
  /\b(Command(?: failed(?: with (?:exit code -?\d{1,10}|[A-Z]\w{0,40}))?| timed out after [\d.]{1,20} milliseconds| was (?:killed|terminated|forcefully terminated|(?:gracefully )?canceled)|'s \S{1,20} was larger than)[^:\n]{0,120}: ).*/s
/** A command line that is passed in place of a program's name is quoted whole. */
const FAILED_SPAWN = /\bspawn(?:Sync)? /
const SYSTEM_CODE = / E[A-Z0-9]{3,20}\b/g
/** In prose, the word is followed by one of these. */
const BEARER_VALUE =
  /\b(Bearer(?:\s|\\[nrt]|%20)+["'`]?)(?!(?:tokens?|auth\w*|scheme|headers?|prefix|credentials?|undefined|null)(?![\w=~+/-]|\.\w)|realm=|error=|[<…])[^\s"'`]+/gi

export function measuredError(text: string, charactersMax: number): string {
  const start = text.slice(0, READ_CHARACTERS_MAX).replace(FAILED_COMMAND, `$1${BLANK}`)
  const read = withoutSpawned(start).replace(BEARER_VALUE, `$1${BLANK}`)
  return copiedText(withoutQuotedValues(withoutRequests(read)), charactersMax)
}

/** The command ends at the last error code. A program's name alone stays. */
function withoutSpawned(text: string): string {
  const spawn = FAILED_SPAWN.exec(text)
  if (spawn === null) return text
  const start = spawn.index + spawn[0].length
  const end = [...text.matchAll(SYSTEM_CODE)].at(-1)?.index ?? start
  return text.slice(start, end).includes(' ')
    ? text.slice(0, start) + BLANK + text.slice(end)
    : text
}

function withoutRequests(text: string): string {
  if (!MAY_QUOTE.test(text)) return text
  // JSON may escape its slashes, and a URL inside another one is percent-encoded.
  let rest = text.replaceAll('\\/', '/').replace(ENCODED_URL, decoded).replace(WORD, withoutPath)
  for (const [value, blank] of QUOTED_VALUES) rest = rest.replace(value, blank)
  if (ABOUT_ARGUMENT.test(rest)) rest = rest.replace(RECEIVED, '')
  return rest.replace(REFUSED_URL, startOf)
}

/** Only the delimiters are decoded, because other sequences may be malformed. */
function decoded(url: string): string {
  return url.replace(/%(?:2[36F]|3[ABDF]|40)/gi, decodeURIComponent)
}

/** The first word shows the mistake, such as `undefined` in place of a base URL. */
function startOf(url: string): string {
  const [withScheme] = /^\w+:\/\/\S*/.exec(url) ?? []
  if (withScheme !== undefined) return withScheme
  const [start] = /^\/?[a-z][a-z.-]*(?=\/|$)/.exec(url) ?? []
  if (start === undefined) return BLANK
  return withoutRandomTokens(start, BLANK) + (start === url ? '' : `/${BLANK}`)
}

/** Paths hold keys, as those of webhooks do. One without a scheme may also be that of a file. */
function withoutPath(word: string): string {
  const slash = word.indexOf('/')
  if (slash < 0) return withoutPassword(word) || BLANK
  const scheme = word.indexOf('://')
  const start = scheme < 0 ? word : word.slice(0, scheme + '://'.length)
  const host = withoutPassword(start.slice(0, slash))
  const kept = host + withoutRandomTokens(start.slice(slash), BLANK)
  return scheme < 0 ? kept : kept + hostOf(word.slice(start.length))
}

/** A URL without a scheme may still begin with a password. */
function withoutPassword(authority: string): string {
  return authority.replace(/^[^:@]+:.+@/, '')
}

/** @param rest A URL after its scheme, with the punctuation that follows it. */
function hostOf(rest: string): string {
  const [authority = ''] = rest.split(/[/?#;]/, 1)
  const punctuation = /['")>,:;]{0,3}$/.exec(rest.slice(authority.length))?.[0] ?? ''
  // A later `@` may end a password with a slash in it, or be part of a query.
  if (rest.includes('@', authority.length)) return punctuation
  return authority.slice(authority.lastIndexOf('@') + 1) + punctuation
}
