/**
 * Removes the values that databases, query builders and validators quote in their messages. The
 * names of tables, constraints and fields stay. A message may have been cut inside a value, joined
 * into one line, or escaped as JSON, so no rule relies on the end of a value or of a line.
 */
import { withoutValues } from '../../wire/index.ts'

const BLANK = '…'
const ISSUES_MAX = 3

// biome-ignore lint/suspicious/noControlCharactersInRegex: Prisma colours its messages in a terminal
const COLOUR = /\u001b\[\d{1,2}m/g
/** Parameters and rows take up the rest of a message. */
const LISTED = /((?:\s|\\n)params: |Failing row contains |key value is (?=\()|dup key: ).*/s
const KEY_VALUES = /\)=\((?:.{0,1000}\)(?= (?:already exists|is not present|is still ref))|.*)/s
const STATEMENT =
  /Failed query: |\b(?:insert into|delete from|update|select \S{1,200} from) \\?["`]/i
/** Servers and validators put one of these before a value. */
const BEFORE_VALUE =
  /(?:\b(?:for (?:type|enum) [\w. "]{1,70}:|(?:literal|range|tsquery|value|keys?):|value|entry|near|Token|[Rr]eceived|got)|\(was) (?=\\?["'])/
/** These follow a value, and say where it was refused. */
const AFTER_VALUE = /' for (?:key|column) '[\w.$-]{1,128}'(?: at row \d{1,9})?$/
/** A name has no blanks. */
const DOUBLE_QUOTED = /"[^"]*"?/g
const MAIL_ADDRESS = /[^\s"'`<(=,:/@]{1,64}@[\p{L}\d.-]{1,100}\.\p{L}{2,24}(?![\p{L}\d])/gu
const PHONE_OR_CARD = /(?<![\w.-])(?:\+\d[\d -]{6,16}\d|\d{4}(?:[ -]?\d{4}){3})(?![\w-])/g

export function withoutQuotedValues(text: string): string {
  const listless = withoutArguments(text.replace(COLOUR, ''))
    .replace(LISTED, `$1${BLANK}`)
    .replace(KEY_VALUES, `)=(${BLANK})`)
  const shorter = withoutLiterals(withIssuesInBrief(listless))
  const jsonAt = shorter.search(JSON_START)
  const words = withoutStrings(jsonAt < 0 ? shorter : shorter.slice(0, jsonAt), jsonAt >= 0)
  const isInValue = words.endsWith(`${BLANK}"`) || words.endsWith(`${BLANK}'`)
  const json = jsonAt < 0 || isInValue ? '' : withoutMembers(shorter.slice(jsonAt))
  const rest = (words + json).replace(PHONE_OR_CARD, BLANK)
  return rest.includes('@') ? rest.replace(MAIL_ADDRESS, BLANK) : rest
}

function withoutStrings(text: string, isCut: boolean): string {
  const found = BEFORE_VALUE.exec(text)
  const rest = found ? withoutQuoted(text, found.index + found[0].length, isCut) : text
  return rest.replace(DOUBLE_QUOTED, (one) => (/^"[^\s"]{1,200} /.test(one) ? `"${BLANK}"` : one))
}

/** Servers do not escape the quotation marks in a value, so only the last one surely ends it. */
function withoutQuoted(text: string, start: number, isCut = false): string {
  const mark = text.charAt(start) === "'" ? "'" : '"'
  const end = AFTER_VALUE.exec(text)?.index ?? text.lastIndexOf(mark)
  const isClosed = !isCut && end > start && !/\w/.test(text.charAt(end + 1))
  return text.slice(0, start) + mark + BLANK + mark + (isClosed ? text.slice(end + 1) : '')
}

function withoutLiterals(text: string): string {
  const statementAt = text.search(STATEMENT)
  const start = statementAt < 0 ? -1 : text.indexOf("'", statementAt)
  return start < 0 ? text : withoutQuoted(text, start)
}

const PRISMA_CALL = /Invalid `[^`]{1,200}` invocation/
const PRISMA_REASON =
  /(?:Unique|Foreign key|Null) constraint |(?:Argument|Unknown argument|Unknown field|Invalid value for argument|The table|The column) `|The provided value for |An operation failed |Raw query failed|Invalid input value|Value out of range|Database error|Can't reach |Timed out |Transaction (?:API|failed)/

/** Prisma prints the calling code and all arguments, and only then says what is wrong. */
function withoutArguments(text: string): string {
  const call = PRISMA_CALL.exec(text)
  if (call === null) return text
  const end = call.index + call[0].length
  const last = text.slice(Math.max(end, text.lastIndexOf('}')))
  const reasonAt = last.search(PRISMA_REASON)
  if (reasonAt < 0 && !text.includes('{', end)) return text
  return `${text.slice(0, end)}: ${reasonAt < 0 ? BLANK : last.slice(reasonAt)}`
}

const ZOD_ISSUE = /"path": \[([^\]]{0,500})\](?:,\s{1,20}"message": "((?:[^"\\]|\\.){0,300}))?/g

/** The message of Zod is a list of issues in JSON, which may contain the input. */
function withIssuesInBrief(text: string): string {
  const start = text.search(/\[\s{1,4}\{\s/)
  const issues = start < 0 ? [] : [...text.matchAll(ZOD_ISSUE)].slice(0, ISSUES_MAX)
  if (issues.length === 0) return text
  const lines = issues.map(([, keys = '', message = 'invalid']) => {
    const path = keys.replace(/[\s"]/g, '').replaceAll(',', '.')
    return (path && `${path}: `) + withoutValues(message.replaceAll('\\"', '"'))
  })
  return text.slice(0, start) + lines.join('; ')
}

const JSON_START = /\{\s{0,20}\\?"/
const JSON_TOKEN = /"((?:[^"\\]|\\.)*)"?(:?)|(?<=[:,[] ?)-?\d[\d.]*/gs
/** Ordinary data has a `status` too, and may have an empty `error`. */
const ERROR_BODY =
  /"code":|"errors?":(?! ?(?:null|false|""|\[\]))|"status": ?(?:"?[45]\d\d\b|"error")/
/** In the body of an error, these members say what has failed. */
const TELLING_MEMBER = /^(?:code|command|error|error_type|fun|message|param|status|type|url)$/

function withoutMembers(json: string): string {
  const isError = ERROR_BODY.test(json)
  let key = ''
  return json.replace(JSON_TOKEN, (token, text: string | undefined, colon: string | undefined) => {
    if (colon) key = text as string
    if (colon) return token
    const isKept = isError && TELLING_MEMBER.test(key)
    if (text === undefined) return isKept ? token : BLANK
    return isKept ? JSON.stringify(withoutQuotedValues(unescaped(text))) : `"${BLANK}"`
  })
}

function unescaped(text: string): string {
  return text.replace(/\\(.)/gs, (_, character: string) => (character === 'n' ? ' ' : character))
}
