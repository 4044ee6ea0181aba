/**
 * The most frequent frames between clients and nodes: a call of one function with positional
 * arguments, and its result.
 *
 * This package always prints them in the same layout. So the text around the value is compared, and
 * only the value is parsed. A frame with another layout may be just as valid: it is left to the
 * general readers. A test compares the results of both ways.
 */
import { copiedText } from '../../base/index.ts'
import { nestsDeeper } from '../codec/carried-text.ts'
import { isLossy, JSON_DEPTH_MAX, mayBeLossy, parseJson, quoted } from '../codec/json.ts'

/** The label of the only command. */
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
 * The id is cut out of the frame, and keeps the frame alive. In a longer frame the envelope hardly
 * counts.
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
 * Successive calls often name one function. They share its name, which then needs no copy and no
 * new hash.
 */
let lastFun = ''

/** @param argsText a JSON array that is not empty */
export function encodePlainCall(u: string, fun: string, argsText: string): string {
  return `{"role":"rpc","cmds":[{"name":"@call","fun":${quoted(fun)},"args":${argsText}}],"u":"${u}"}`
}

/** Undefined for any other frame, and for arguments that are invalid or must stay text. */
export function scanPlainCall(text: string): PlainCall | undefined {
  const end = text.length - CALL_TAIL_CHARACTERS
  const start = valueStart(text, CALL_HEAD, CALL_TAIL, end)
  if (start === undefined) return undefined
  const argsText = text.slice(start, end)
  // A failed parse is slow, so this sorts out the usual calls with further members.
  if (argsText.includes(',"kwargs":') || !argsText.endsWith(']')) return undefined
  if (nestsDeeper(argsText, JSON_DEPTH_MAX)) return undefined
  const args = parsed(JSON.parse, argsText) as unknown[] | undefined
  if (args === undefined || (mayBeLossy(args) && isLossy(argsText))) return undefined
  const funEnd = start - AFTER_FUN
  if (lastFun.length !== funEnd - FUN_AT || !text.startsWith(lastFun, FUN_AT))
    lastFun = copiedText(text.slice(FUN_AT, funEnd))
  return { u: idAt(text, end + BEFORE_CALL_ID), fun: lastFun, args }
}

/** Undefined for any other frame. */
export function scanPlainResult(text: string): PlainResult | undefined {
  const end = text.length - RESULT_TAIL_CHARACTERS
  const start = valueStart(text, RESULT_HEAD, RESULT_TAIL, end)
  const value = start === undefined ? undefined : parsed(parseJson, text.slice(start, end))
  if (value === undefined) return undefined
  return { u: idAt(text, end + BEFORE_RESULT_ID), r: { '@call': value } }
}

/** Where the value begins, if the frame has this head, and this tail from `end` on. */
function valueStart(text: string, head: RegExp, tail: RegExp, end: number): number | undefined {
  if (end <= 0 || text.length > CHARACTERS_MAX) return undefined
  head.lastIndex = 0
  tail.lastIndex = end
  return head.test(text) && tail.test(text) ? head.lastIndex : undefined
}

/**
 * Undefined: the text between head and tail is not one value, so the frame has further members or
 * is invalid.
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
