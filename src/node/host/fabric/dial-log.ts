/**
 * Records failed dials for later diagnosis. A refused credential is also logged, because retrying
 * cannot fix it.
 */
import type { Env } from '../../../core/base/index.ts'
import { logOncePer, type RefusalLedger } from '../../../core/telemetry/index.ts'
import { AccessDeniedError } from '../../../core/transport/index.ts'
import { errorLine } from '../../../core/wire/index.ts'

/** A node that keeps refusing is logged once per this interval. */
const LOG_INTERVAL_MS = 3_600_000

export function createDialLog(
  { clock, log }: Env,
  refusals: RefusalLedger,
): (url: string, error: unknown) => void {
  const once = logOncePer({ clock, intervalMs: LOG_INTERVAL_MS })
  return (url, error) => {
    const isCredentialRefused = error instanceof AccessDeniedError && error.status === 401
    refusals.record(
      'dial',
      url,
      isCredentialRefused ? 'credential_refused' : codeOf(error),
      errorLine(error),
    )
    if (!isCredentialRefused) return
    once.log(url, (more) =>
      log
        .scope('core.connection')
        .warn(
          `peer ${url} refuses the credential of this node: set peer_auth_token to one of its peer_auth_tokens${more}`,
        ),
    )
  }
}

function codeOf(error: unknown): string {
  const { code } = error as { readonly code?: unknown }
  return typeof code === 'string' ? code : 'failed'
}
