/**
 * Endpoints of labelled services in Kubernetes: it copies the labels of a service to its
 * EndpointSlices. They are listed in pages and then watched. A version that the server has
 * forgotten (410 Gone) starts a new list
 * (https://kubernetes.io/docs/reference/using-api/api-concepts/).
 */
import { hostForUrl, memberAt } from '../../../base/index.ts'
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

/** What is known of the slices, and of which version. */
interface Known {
  readonly version: string
  readonly slices: ReadonlyMap<string, readonly FoundCluster[]>
}

const PROTOCOL = 'kubernetes'
/** What a pod finds about itself. */
const POD_FILES = '/var/run/secrets/kubernetes.io/serviceaccount'
const SLICES_PER_PAGE = 50
const LISTS_MAX = 3
const GONE = 410

/** Where Kubernetes tells a pod to find its API. */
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
    // What a pod gets there is renewed.
    const token = await io.read(config.tokenFile ?? `${POD_FILES}/token`)
    const answer = await io.request(
      `${path}?${new URLSearchParams({ labelSelector: label, ...query })}`,
      {
        signal,
        headers: { authorization: token === undefined ? token : `Bearer ${token.trim()}` },
        caFile: api.startsWith('https:') ? (config.caFile ?? `${POD_FILES}/ca.crt`) : undefined,
        timeoutMs: waitSeconds * 1000 + ANSWER_MS_MAX,
        // One event is reason enough to look; the next question continues after it.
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

  /** Undefined: the list was forgotten while it was read. */
  async function list(signal: AbortSignal): Promise<Known | undefined> {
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

  /** Undefined: the server has forgotten that version. */
  async function changed(known: Known, signal: AbortSignal): Promise<Known | undefined> {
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
      let known = since === undefined ? undefined : await changed(since as Known, signal)
      for (let lists = 0; known === undefined; lists++) {
        if (lists === LISTS_MAX)
          throw new SourceError(`${path} forgot its list ${LISTS_MAX} times while it was read`)
        known = await list(signal)
      }
      return {
        ...firstOf([...known.slices.values()].flat(), PROTOCOL, 'endpoints'),
        ...(known.version !== '' && { since: known }),
      }
    },
  }
}

/** The ready endpoints of an EndpointSlice. */
function endpointsOf(slice: unknown, namespace: string): readonly FoundCluster[] {
  const ports = memberAt(slice, 'ports')
  const open = (Array.isArray(ports) ? ports : []).filter(
    (one) => (textIn(one, 'protocol') ?? 'TCP') === 'TCP',
  )
  const chosen = open.find((one) => textIn(one, 'name') === 'mpreg') ?? open[0]
  const port = portIn(chosen, 'port')
  const service =
    textIn(memberAt(slice, 'metadata', 'labels'), 'kubernetes.io/service-name') ?? nameOf(slice)
  const scheme = /wss$/.test(textIn(chosen, 'appProtocol') ?? '') ? 'wss' : 'ws'
  const endpoints = memberAt(slice, 'endpoints')
  if (port === undefined || !Array.isArray(endpoints)) return []
  return endpoints.slice(0, FOUND_MAX).flatMap((endpoint) => {
    // Where nothing is known of it, it counts as ready.
    if (memberAt(endpoint, 'conditions', 'ready') === false) return []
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

/** Of an error: a proxy in between may answer with something else. */
function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/**
 * The slices after the events of a watch; undefined: the server has forgotten the version.
 * @throws SourceError
 */
function withEvents(
  known: Known,
  text: string,
  path: string,
  namespace: string,
): Known | undefined {
  const slices = new Map(known.slices)
  let { version } = known
  // What comes after the last event may be cut; what has no end at all is no event.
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
