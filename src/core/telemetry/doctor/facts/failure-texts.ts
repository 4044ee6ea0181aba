/**
 * Reads the failed dials and refusals of nodes up to release 0.4.0, which report them only as text.
 * The doctor of those releases still looks for these phrases in the facts of today's nodes.
 */
import { isCredentialRefusal, ROUTE_SENDER_TEXT } from '../../../wire/index.ts'
import type { Refusal, RefusalParticulars } from '../../refusals.ts'
import type { DialFailure, PeerDialFacts } from './node-facts.ts'

const DIAL_TEXTS: readonly (readonly [DialFailure['code'], RegExp])[] = [
  ['silent', /accepted, and not answered|sent no status in time/],
  ['refused', /ECONNREFUSED|ECONNRESET|socket hang up/],
  ['unanswered', /nothing answers at that address|ETIMEDOUT|EHOSTUNREACH|ENETUNREACH|EHOSTDOWN/],
  ['no_descriptors', /\bE[MN]FILE\b/],
]

/** Returns why the last dial failed, or undefined if it did not or the error is inconclusive. */
export function dialFailureOf({
  failure,
  last_error: text,
}: PeerDialFacts): DialFailure | undefined {
  if (failure !== undefined) return failure
  if (isCredentialRefusal(text)) return { code: 'credential' }
  const [, reason = ''] = text.split('Certificate of the other side refused: ', 2)
  const tlsCode = /^.*\((\w+)\)/.exec(reason)?.[1]
  if (tlsCode !== undefined) return { code: 'certificate', tls_code: tlsCode }
  const [code] = DIAL_TEXTS.find(([, form]) => form.test(text)) ?? []
  return code && { code }
}

export function particularsOf({ detail, kind, particulars }: Refusal): RefusalParticulars {
  if (particulars !== undefined) return particulars
  if (kind === 'announcement')
    return { node: ROUTE_SENDER_TEXT.read(detail)?.sender, code: /^\w+/.exec(detail)?.[0] }
  if (kind === 'call') return { node: /^last offered by (\S+)/.exec(detail)?.[1] }
  const [, node, name] = /^node (\S+)(?: \('(.*?)'\))?, by its own word: /.exec(detail) ?? []
  return { node, name }
}
