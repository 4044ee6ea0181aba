/** Message headers under their wire names. Besides these common ones, you can add your own. */
export interface MessageHeaders {
  readonly content_type?: string | null | undefined
  readonly correlation_id?: string | null | undefined
  /** The topic on which the publisher is waiting for a reply. */
  readonly reply_to?: string | null | undefined
  readonly priority?: number | null | undefined
  readonly ttl_seconds?: number | null | undefined
  readonly [custom: string]: unknown
}

/** Returns the headers to send, omitting those that are null or undefined. */
export function presentHeaders(headers: MessageHeaders): Readonly<Record<string, unknown>> {
  for (const name in headers) {
    if (headers[name] !== null && headers[name] !== undefined) continue
    return Object.fromEntries(
      Object.entries(headers).filter(([, value]) => value !== null && value !== undefined),
    )
  }
  return headers
}
