/**
 * A fast path for the most frequent frames between clients and nodes: a call to one function with
 * positional arguments, and its result.
 *
 * This package always writes these frames in the same layout, so the reader compares the text
 * around the value with that layout and parses only the value. A frame with a different layout may
 * be equally valid, and is left to the general readers. A test compares the results of the two
 * paths.
 */
import { copiedText } from '../../base/index.ts'
import { nestsDeeper } from '../codec/carried-text.ts'
import { isLossy, JSON_DEPTH_MAX, mayBeLossy, parseJson, quoted } from '../codec/json.ts'

/** The name given to the single command of a plain call. */
export const CALL_LABEL = '@call'

export interface PlainCall {
  readonly u: string
  readonly fun: string
  readonly args: readonly unknown[]
}

export interface PlainResult {
  readonly u: string
  readonly r: { readonly [CALL_LABEL]: unknown }
}

/**
 * The maximum frame length for the fast path. The id is a substring of the frame and keeps all of
 * it in memory. For longer frames, the cost of parsing the envelope hardly matters anyway.
 */
const CHARACTERS_MAX = 2048
const ULID_CHARACTERS = 26

const CALL_HEAD =
  /\{"role":"rpc","cmds":\[\{"name":"@call","fun":"[ !#-[\]-~]{1,256}","args":(?=\[)/y
const CALL_TAIL = /\}\],"u":"\w{26}"\}$/y
const FUN_AT = '{"role":"rpc","cmds":[{"name":"@call","fun":"'.length
const AFTER_FUN = '","args":'.length
const BEFORE_CALL_ID = '}],"u":"'.length
const CALL_TAIL_CHARACTERS = BEFORE_CALL_ID + ULID_CHARACTERS + '"}'.length

const RESULT_HEAD = /\{"r":\{"@call":/y
const RESULT_TAIL =
  /\},"error":null,"u":"\w{26}","intermediate_results":\[\],"execution_summary":null\}$/y
const BEFORE_RESULT_ID = '},"error":null,"u":"'.length
const RESULT_TAIL_CHARACTERS =
  BEFORE_RESULT_ID +
  ULID_CHARACTERS +
  '","intermediate_results":[],"execution_summary":null}'.length

/**
 * Consecutive calls often name the same function. Reusing the previous string saves copying and
 * hashing the name again.
 */
let lastFun = ''

/** @param argsText The arguments, as a non-empty JSON array. */
export function encodePlainCall(u: string, fun: string, argsText: string): string {
  return `{"role":"rpc","cmds":[{"name":"@call","fun":${quoted(fun)},"args":${argsText}}],"u":"${u}"}`
}

/**
 * Encodes a call whose command is named by the request's id, which no argument can refer to.
 * @param argsText A JSON array, or an object of named arguments.
 */
export function encodeLabelledCall(u: string, fun: string, argsText: string): string {
  const member = argsText.startsWith('{') ? 'kwargs' : 'args'
  return `{"role":"rpc","cmds":[{"name":"${u}","fun":${quoted(fun)},"${member}":${argsText}}],"u":"${u}"}`
}

/**
 * Reads a plain call. Returns undefined for any other frame, and if the arguments are invalid or
 * cannot be parsed without loss.
 */
export function scanPlainCall(text: string): PlainCall | undefined {
  const end = text.length - CALL_TAIL_CHARACTERS
  const start = valueStart(text, CALL_HEAD, CALL_TAIL, end)
  if (start === undefined) return undefined
  const argsText = text.slice(start, end)
  // A failed parse is slow, so rule out the common calls that have further members first.
  if (argsText.includes(',"kwargs":') || !argsText.endsWith(']')) return undefined
  if (nestsDeeper(argsText, JSON_DEPTH_MAX)) return undefined
  const args = parsed(JSON.parse, argsText) as unknown[] | undefined
  if (args === undefined || (mayBeLossy(args) && isLossy(argsText))) return undefined
  const funEnd = start - AFTER_FUN
  if (lastFun.length !== funEnd - FUN_AT || !text.startsWith(lastFun, FUN_AT))
    lastFun = copiedText(text.slice(FUN_AT, funEnd))
  return { u: idAt(text, end + BEFORE_CALL_ID), fun: lastFun, args }
}

/** Reads the result of a plain call. Returns undefined for any other frame. */
export function scanPlainResult(text: string): PlainResult | undefined {
  const end = text.length - RESULT_TAIL_CHARACTERS
  const start = valueStart(text, RESULT_HEAD, RESULT_TAIL, end)
  const value = start === undefined ? undefined : parsed(parseJson, text.slice(start, end))
  if (value === undefined) return undefined
  return { u: idAt(text, end + BEFORE_RESULT_ID), r: { '@call': value } }
}

/**
 * Returns the index at which the value begins, provided that the frame starts with `head` and has
 * `tail` at index `end`.
 */
function valueStart(text: string, head: RegExp, tail: RegExp, end: number): number | undefined {
  if (end <= 0 || text.length > CHARACTERS_MAX) return undefined
  head.lastIndex = 0
  tail.lastIndex = end
  return head.test(text) && tail.test(text) ? head.lastIndex : undefined
}

/**
 * Returns undefined if the text between head and tail is not a single value, which means that the
 * frame has further members or is invalid.
 */
function parsed(parse: (text: string) => unknown, text: string): unknown {
  try {
    return parse(text)
  } catch {
    return undefined
  }
}

function idAt(text: string, at: number): string {
  return text.slice(at, at + ULID_CHARACTERS)
}
