/**
 * Rules for expiring certificates. After expiry no client or peer can connect, and the node itself
 * would not notice.
 */

import type { CertificateFacts, NodeFacts, PeerDialFacts } from '../../../core/telemetry/index.ts'
import {
  CERTIFICATE_NOTICE_SECONDS,
  CERTIFICATE_URGENT_SECONDS,
  commands,
  duration,
  type Examination,
  faults,
  rule,
} from '../../../core/telemetry/index.ts'

interface CertificateExpiry {
  readonly by: NodeFacts
  readonly file: string
  readonly expiresAt: number
  /** Seconds until expiry. Negative if the certificate has expired. */
  readonly left: number
}

/**
 * Returns the certificates of all nodes. Nodes with a skewed clock are skipped, because the
 * remaining time is computed from that clock.
 */
function certificateExpiries({ nodes, trustsClock }: Examination): CertificateExpiry[] {
  return nodes.flatMap((by) =>
    !trustsClock(by.node_id)
      ? []
      : (by.certificates ?? []).map(({ expires_at: expiresAt, file }: CertificateFacts) => ({
          by,
          file,
          expiresAt,
          left: expiresAt - by.wall_clock,
        })),
  )
}

const common = {
  node: ({ by }: CertificateExpiry) => by.node_id,
  evidence: ({ by, expiresAt, file }: CertificateExpiry) => [
    `${by.node_id}: ${file} is valid until ${dateOf(expiresAt)}`,
  ],
  remedy: ({ by, file }: CertificateExpiry) =>
    `Replace ${file} and its key on the machine of ${by.node_id} with a renewed certificate. No restart is needed.`,
  command: ({ file }: CertificateExpiry) => commands.certificateDates(file),
  machine: ({ by }: CertificateExpiry) => by.node_id,
} as const

export const certificateExpiring = rule({
  code: 'certificate_expiring',
  find: (exam: Examination) =>
    certificateExpiries(exam).filter(({ left }) => left > 0 && left <= CERTIFICATE_NOTICE_SECONDS),
  severity: ({ left }) => (left <= CERTIFICATE_URGENT_SECONDS ? 'critical' : 'warning'),
  ...common,
  summary: ({ by, expiresAt, left }) =>
    `The certificate of node ${by.node_id} expires in ${inDays(left)}, on ${dateOf(expiresAt)}: from then on, clients and other nodes refuse it.`,
  many: 'nodes have a certificate that expires soon',
})

export const certificateExpired = rule({
  code: 'certificate_expired',
  find: (exam: Examination) => certificateExpiries(exam).filter(({ left }) => left <= 0),
  severity: 'critical',
  ...common,
  summary: ({ by, expiresAt }) =>
    `The certificate of node ${by.node_id} expired on ${dateOf(expiresAt)}: clients and other nodes refuse it.`,
  since: ({ expiresAt }) => expiresAt,
  many: 'nodes have an expired certificate',
  causes: ({ by }) => [faults.certificateInvalid(by.node_id)],
})

function dateOf(unixSeconds: number): string {
  return `${new Date(unixSeconds * 1000).toISOString().slice(0, 16).replace('T', ' ')} UTC`
}

function inDays(seconds: number): string {
  const days = Math.floor(seconds / 86_400)
  return days < 2 ? duration(seconds) : `${days} days`
}

/** Returns the certificate problem that a failed dial indicates, or undefined if there is none. */
export function certificateProblemIn(
  dial: PeerDialFacts,
): { readonly summary: string; readonly remedy: string } | undefined {
  const code = dial.failure?.tls_code
  if (code === undefined) return undefined
  if (code === 'CERT_HAS_EXPIRED')
    return {
      summary: 'the certificate of that node has expired (CERT_HAS_EXPIRED)',
      remedy:
        'Replace the tls_cert_file of that node with a renewed certificate. No restart is needed.',
    }
  if (/ALERT_CERTIFICATE/.test(code))
    return {
      summary: `that node refuses the certificate of this one (${code})`,
      remedy:
        'Renew tls_cert_file of the node that dials, or add the authority that signed it to tls_ca_file of the other.',
    }
  return {
    summary: `the certificate of that node is refused (${code})`,
    remedy:
      'Add the authority that signed it to tls_ca_file of the node that dials, or give that node a certificate for the host name by which it is dialed.',
  }
}
