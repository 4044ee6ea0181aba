/**
 * A minimal DNS client that sends one query over UDP or TCP. It shows what a gateway answers,
 * independently of the system resolver.
 */
import type { DnsClientOptions, DnsResult } from './query.ts'

/**
 * Sends one DNS query. Rejects with InvalidOptionError if the record type is unknown, and with
 * DnsClientError if the server does not answer.
 */
export async function resolveDns(
  name: string,
  type: string,
  options: DnsClientOptions,
): Promise<DnsResult> {
  // The package exports this function, and few programs need its codec and its sockets.
  const { sendQuery } = await import('./query.ts')
  return sendQuery(name, type, options)
}
