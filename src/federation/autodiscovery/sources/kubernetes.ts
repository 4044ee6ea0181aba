/**
 * Discovers the endpoints of labelled Kubernetes services. Kubernetes copies a service's labels to
 * its EndpointSlices, which are listed page by page and then watched. If the server no longer has
 * the resource version (410 Gone), they are listed again
 * (https://kubernetes.io/docs/reference/using-api/api-concepts/).
 */
import { hostForUrl, memberAt } from '../../../core/base/index.ts'
import { ANSWER_MS_MAX, type HttpAnswer, type SourceIo } from '../io.ts'
import { jsonOf, listIn, portIn, textIn } from '../json-answer.ts'
import {
  CHANGE_WAIT_SECONDS,
  FOUND_MAX,
  type FoundCluster,
  firstOf,
  nodeAt,
  type Source,
  SourceError,
} from '../source.ts'
import { needed, type SourceConfig, serverOf } from '../source-config.ts'

/** The known EndpointSlices, and the resource version that they reflect. */
interface KnownSlices {
  readonly version: string
  readonly slices: ReadonlyMap<string, readonly FoundCluster[]>
}

const PROTOCOL = 'kubernetes'
/** The directory where a pod finds its service account's credentials. */
const POD_FILES = '/var/run/secrets/kubernetes.io/serviceaccount'
const SLICES_PER_PAGE = 50
const LISTS_MAX = 3
const GONE = 410

/** Returns the API server's URL from the environment variables that Kubernetes sets in a pod. */
function podApi(): string | undefined {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = '443' } = process.env
  return host ? `https://${hostForUrl(host)}:${port}` : undefined
}

export function kubernetesSource(
  config: SourceConfig,
  io: Pick<SourceIo, 'read' | 'request'>,
): Source {
  const api = needed(
    config.host ? serverOf(config, 443) : podApi(),
    'host, and this process runs in no pod that would know it',
  )
  const namespace = config.namespace ?? 'default'
  const label = config.serviceLabel ?? 'app=mpreg-federation'
  const path = `${api}/apis/discovery.k8s.io/v1/namespaces/${encodeURIComponent(namespace)}/endpointslices`

  async function get(
    query: Readonly<Record<string, string>>,
    signal: AbortSignal,
    waitSeconds = 0,
  ): Promise<HttpAnswer> {
    // Read the token for every request, because Kubernetes rotates it.
    const token = await io.read(config.tokenFile ?? `${POD_FILES}/token`)
    const answer = await io.request(
      `${path}?${new URLSearchParams({ labelSelector: label, ...query })}`,
      {
        signal,
        headers: { authorization: token === undefined ? token : `Bearer ${token.trim()}` },
        caFile: api.startsWith('https:') ? (config.caFile ?? `${POD_FILES}/ca.crt`) : undefined,
        timeoutMs: waitSeconds * 1000 + ANSWER_MS_MAX,
        // Stop watching after the first event. The next query resumes from there.
        ...(waitSeconds > 0 && { isEnough: (text: string) => text.includes('\n') }),
      },
    )
    if (answer.status !== 200 && answer.status !== GONE) {
      throw new SourceError(
        `${path} answered ${answer.status}: ${textIn(parsed(answer.text), 'message') ?? ''}`.replace(
          /: $/,
          '',
        ),
      )
    }
    return answer
  }

  /**
   * Lists all slices. Returns undefined if the listing expired on the server before it was fully
   * read.
   */
  async function list(signal: AbortSignal): Promise<KnownSlices | undefined> {
    const slices = new Map<string, readonly FoundCluster[]>()
    let version = ''
    for (let next = '', isFirst = true; isFirst || next !== ''; isFirst = false) {
      const { status, text } = await get(
        { limit: `${SLICES_PER_PAGE}`, ...(next !== '' && { continue: next }) },
        signal,
      )
      if (status === GONE) return undefined
      const page = jsonOf(text, path)
      for (const slice of listIn(page, path, 'items'))
        slices.set(nameOf(slice), endpointsOf(slice, namespace))
      version = textIn(page, 'metadata', 'resourceVersion') ?? ''
      next = slices.size < FOUND_MAX ? (textIn(page, 'metadata', 'continue') ?? '') : ''
    }
    return { version, slices }
  }

  /**
   * Waits for a change and returns the updated slices, or undefined if the server no longer has the
   * known version.
   */
  async function changed(
    known: KnownSlices,
    signal: AbortSignal,
  ): Promise<KnownSlices | undefined> {
    const query = {
      watch: '1',
      allowWatchBookmarks: 'true',
      resourceVersion: known.version,
      timeoutSeconds: `${CHANGE_WAIT_SECONDS}`,
    }
    const { status, text } = await get(query, signal, CHANGE_WAIT_SECONDS)
    if (status === GONE) return undefined
    return withEvents(known, text, path, namespace)
  }

  return {
    protocol: PROTOCOL,
    name: `${PROTOCOL} ${namespace}, ${label}`,
    intervalSeconds: config.discoveryInterval ?? 30,
    knowsClusters: false,
    async ask(signal, since) {
      let known = since === undefined ? undefined : await changed(since as KnownSlices, signal)
      for (let lists = 0; known === undefined; lists++) {
        if (lists === LISTS_MAX)
          throw new SourceError(
            `${path} expired its list ${LISTS_MAX} times while it was being read`,
          )
        known = await list(signal)
      }
      return {
        ...firstOf([...known.slices.values()].flat(), PROTOCOL, 'endpoints'),
        ...(known.version !== '' && { since: known }),
      }
    },
  }
}

/** Returns the ready endpoints of an EndpointSlice. */
function endpointsOf(slice: unknown, namespace: string): readonly FoundCluster[] {
  const ports = memberAt(slice, 'ports')
  const open = (Array.isArray(ports) ? ports : []).filter(
    (one) => (textIn(one, 'protocol') ?? 'TCP') === 'TCP',
  )
  // The controller sorts ports by a hash, so their order says nothing.
  const named = (name: string) => open.find((one) => textIn(one, 'name') === name)
  const chosen =
    named('mpreg') ?? named('ws') ?? open.find((one) => textIn(one, 'name') !== 'monitoring')
  const port = portIn(chosen, 'port')
  const service =
    textIn(memberAt(slice, 'metadata', 'labels'), 'kubernetes.io/service-name') ?? nameOf(slice)
  const scheme = /wss$/.test(textIn(chosen, 'appProtocol') ?? '') ? 'wss' : 'ws'
  const endpoints = memberAt(slice, 'endpoints')
  if (port === undefined || !Array.isArray(endpoints)) return []
  return endpoints.slice(0, FOUND_MAX).flatMap((endpoint) => {
    // An endpoint whose readiness is unknown counts as ready. With `publishNotReadyAddresses`,
    // `ready` is always true, and only `serving` tells.
    if (['ready', 'serving'].some((name) => memberAt(endpoint, 'conditions', name) === false))
      return []
    const addresses = memberAt(endpoint, 'addresses')
    const address: unknown = Array.isArray(addresses) ? addresses[0] : undefined
    if (typeof address !== 'string') return []
    const region = textIn(endpoint, 'zone') ?? 'unknown'
    return [
      nodeAt(PROTOCOL, `${service}.${namespace}`, { host: address, port, scheme }, { region }),
    ]
  })
}

function nameOf(slice: unknown): string {
  return textIn(slice, 'metadata', 'name') ?? ''
}

/** Parses an error response if it is JSON. A proxy may have responded in another format. */
function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/**
 * Applies watch events to the known slices. Returns undefined if the server no longer has the known
 * version.
 * @throws {SourceError} If an event is not JSON or reports an error.
 */
function withEvents(
  known: KnownSlices,
  text: string,
  path: string,
  namespace: string,
): KnownSlices | undefined {
  const slices = new Map(known.slices)
  let { version } = known
  // Drop the text after the last newline, which may be a truncated event. A response without any
  // newline is parsed whole, so that one that is not an event fails.
  const events = text.includes('\n') ? text.slice(0, text.lastIndexOf('\n')) : text
  for (const line of events.split('\n').filter((one) => one.trim() !== '')) {
    const event = jsonOf(line, path)
    const slice = memberAt(event, 'object')
    const type = textIn(event, 'type')
    if (type === 'ERROR') {
      if (memberAt(slice, 'code') === GONE) return undefined
      throw new SourceError(`${path} answered ${textIn(slice, 'message') ?? 'with an error'}`)
    }
    version = textIn(slice, 'metadata', 'resourceVersion') ?? version
    if (type === 'DELETED') slices.delete(nameOf(slice))
    else if (type !== 'BOOKMARK' && (slices.size < FOUND_MAX || slices.has(nameOf(slice))))
      slices.set(nameOf(slice), endpointsOf(slice, namespace))
  }
  return { version, slices }
}
