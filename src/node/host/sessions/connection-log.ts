/** Logs refused connections once per address and reason, and records them for later diagnosis. */
import { type Env, printable } from '../../../core/base/index.ts'
import { logOncePer, type RefusalLedger } from '../../../core/telemetry/index.ts'
import {
  type AccessOptions,
  type AccessRequest,
  nodeIn,
  REFUSED_CREDENTIAL,
} from '../../../core/transport/index.ts'
import type { ConnectionMeters } from '../../../observe/recording/index.ts'

/** An address that keeps retrying is logged once per this interval. */
const LOG_INTERVAL_MS = 3_600_000

export function createConnectionLog(
  { clock, log }: Env,
  refusals: RefusalLedger,
  meters?: Pick<ConnectionMeters, 'refused'>,
): NonNullable<AccessOptions['onRefused']> {
  const once = logOncePer({ clock, intervalMs: LOG_INTERVAL_MS })
  return ({ reason: why, status }, request) => {
    const { remoteAddress: remote } = request
    const [reason, problem] =
      status === 401 ? credentialProblem(request, why) : ['origin_refused', originText(request)]
    // A refused node keeps retrying, and unless it is named only its own operator would notice.
    const node = status === 401 ? namedNode(request) : undefined
    const called = node?.name ? ` ('${node.name}')` : ''
    const text = node ? `node ${node.node}${called}, by its own word: ${problem}` : problem
    refusals.record('connection', remote, reason, text, undefined, node)
    meters?.refused(request.headers, remote, reason, text)
    once.log(`${remote} ${reason}`, (more) =>
      log
        .scope('server')
        .warn(`connection refused remote=${remote} reason=${reason}: ${text}${more}`),
    )
  }
}

const NAME_SHOWN_MAX = 100

function namedNode({ headers }: AccessRequest): { node: string; name: string } | undefined {
  const node = nodeIn(headers)
  return node && { node: node.url, name: printable(node.name, NAME_SHOWN_MAX) }
}

/**
 * @param why The reason that was sent to the other side. For a signed token, it says what is wrong
 *   with the token.
 */
function credentialProblem(
  { headers, path }: AccessRequest,
  why: string,
): readonly [string, string] {
  const shown = [
    headers.authorization === undefined ? '' : 'the Authorization header',
    headers['x-api-key'] === undefined ? '' : 'the X-API-Key header',
    path.includes('access_token=') ? 'the parameter access_token' : '',
  ].filter((part) => part !== '')
  if (why !== REFUSED_CREDENTIAL.reason)
    return [shown.length === 0 ? 'credential_missing' : 'credential_refused', why]
  if (shown.length === 0)
    return ['credential_missing', 'it sent no credential, and this listener requires one']
  return [
    'credential_refused',
    `the credential that it sent in ${shown.join(' and ')} is not accepted by this listener`,
  ]
}

function originText({ headers: { origin = '' } }: AccessRequest): string {
  return `the page's origin '${printable(origin, ORIGIN_CHARACTERS_SHOWN)}' is not among allowed_origins`
}

const ORIGIN_CHARACTERS_SHOWN = 100
