import { MpregError } from '../../core/wire/index.ts'

/** The server did not respond, or its response was not an answer to the query. */
export class DnsClientError extends MpregError {
  override readonly name = 'DnsClientError'
  readonly code = 'dns_no_answer'
}
