/** Sends requests to the Next.js server of this process. */
import http from 'node:http'
import https from 'node:https'

export interface OwnServer {
  readonly host: string
  readonly port: number
}

interface ReportedHandle {
  readonly type: string
  readonly localEndpoint?: { readonly port: number; readonly ip4?: string; readonly ip6?: string }
  readonly remoteEndpoint?: object
}

const LOOPBACK_FOR: Readonly<Record<string, string>> = { '0.0.0.0': '127.0.0.1', '::': 'localhost' }

/**
 * Next.js puts the port that it has got into `PORT`, but does not publish its `--hostname`. Returns
 * undefined in a custom server, which listens only after Next.js has run `instrumentation.ts`.
 */
export function ownServer(): OwnServer | undefined {
  const port = Number(process.env.PORT)
  const handles = openHandles()
  // Bun and Deno report no handles.
  if (handles.length === 0 && port > 0) return { host: 'localhost', port }
  const { ip4, ip6 } =
    handles.find(
      (one) => one.type === 'tcp' && one.localEndpoint?.port === port && !one.remoteEndpoint,
    )?.localEndpoint ?? {}
  const address = ip4 ?? ip6
  return address === undefined ? undefined : { host: LOOPBACK_FOR[address] ?? address, port }
}

/** Resolves with the status of a GET request. It follows no redirect. */
export function statusAt(
  server: OwnServer,
  path: string,
  headers: Readonly<Record<string, string>>,
): Promise<number> {
  // The certificate of `next dev --experimental-https` is self-signed, and no secret is sent.
  const options = { ...server, path, headers, agent: false, rejectUnauthorized: false }
  const ask = ({ get }: typeof http | typeof https): Promise<number> =>
    new Promise((resolve, reject) => {
      get(options, (response) => resolve(response.resume().statusCode ?? 0)).on('error', reject)
    })
  return ask(http).catch(() => ask(https))
}

function openHandles(): readonly ReportedHandle[] {
  const report: NodeJS.ProcessReport & { excludeNetwork?: boolean | undefined } = process.report
  const { excludeNetwork } = report
  // Otherwise the report blocks on a reverse lookup for each socket.
  report.excludeNetwork = true
  try {
    return (report.getReport() as { libuv?: ReportedHandle[] }).libuv ?? []
  } finally {
    report.excludeNetwork = excludeNetwork
  }
}
