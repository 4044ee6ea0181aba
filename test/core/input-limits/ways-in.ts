/** Lists every path by which external text enters a node, with one entry per path. */
import type { Json } from '../interop/scripted-peer.ts'
import type { Border, Door } from './exposed-node.ts'
import { textOf } from './shapes.ts'

export interface WayIn {
  readonly name: string
  /** The channel that the text goes through: one of the node's entry points, or a settings file. */
  readonly by: Door | 'HTTP' | 'settings'
  /** Whether the node accepts a long text on this path, and may keep it for later subscribers. */
  readonly isTaken?: boolean
  /** @param json The text as a JSON value. */
  send(border: Border, json: string): Promise<void>
}

const quoted = (json: string): string => JSON.stringify(textOf(json))

function frame(name: string, door: Door, frameOf: (json: string, text: string) => string): WayIn {
  return {
    name: `${name} (${door})`,
    by: door,
    send: (border, json) => border.frame(door, frameOf(json, quoted(json))),
  }
}

const call = (fun: string, args: string, more = ''): string =>
  `{"role":"rpc","cmds":[{"name":"a","fun":${fun},"args":[${args}]${more}}],"u":"1"}`
const publication = (payload: string, topic = '"t.a"', more = ''): string =>
  `{"role":"pubsub-publish","message":{"topic":${topic},"payload":${payload},"timestamp":1,"message_id":"m","publisher":"p"${more}},"u":"1"}`
const subscription = (pattern: string, id = '"s"'): string =>
  `{"role":"pubsub-subscribe","subscription":{"subscription_id":${id},"patterns":[{"pattern":${pattern}}],"subscriber":"me","created_at":1},"u":"1"}`

/** Creates an input path that sends a recorded peer frame, with the text in place of one value. */
function said(recording: string, ...path: readonly string[]): WayIn {
  return {
    name: `${recording} ${path.join('.')} (peer)`,
    by: 'peer',
    send(border, json) {
      const said = border.recorded(recording)
      let at = said
      for (const step of path.slice(0, -1)) at = at[step] as Json
      at[path.at(-1) as string] = '\u0001'
      return border.frame(
        'peer',
        JSON.stringify(said).replace('"\\u0001"', () => json),
      )
    },
  }
}

function asked(
  name: string,
  by: 'HTTP' | 'settings',
  send: (border: Border, text: string) => Promise<void>,
): WayIn {
  return { name: `${name} (${by})`, by, send: (border, json) => send(border, textOf(json)) }
}

/**
 * The HTTP server rejects an oversized request line or header before the node sees it, so URLs stay
 * within this length.
 */
const LINE_MAX = 12_000
const inUrl = (text: string): string =>
  encodeURIComponent(text.toWellFormed().slice(0, LINE_MAX / 9))

export const WAYS_IN: readonly WayIn[] = [
  frame('argument', 'WebSocket', (json) => call('"echo"', json)),
  frame('argument', 'TCP', (json) => call('"echo"', json)),
  frame('argument beside a float', 'WebSocket', (json) => call('"echo"', `[1.0,${json}]`)),
  frame('function', 'WebSocket', (_json, text) => call(text, '')),
  frame('version', 'WebSocket', (_json, text) =>
    call('"echo"', '1', `,"version_constraint":${text}`),
  ),
  frame('resource', 'TCP', (_json, text) => call('"echo"', '1', `,"locs":[${text}]`)),
  frame('keyword', 'WebSocket', (_json, text) =>
    call('"catalog_query"', '', `,"kwargs":{"entry_type":${text}}`),
  ),
  frame('request', 'WebSocket', (json) => call('"rpc_describe"', json)),
  frame(
    'reference',
    'WebSocket',
    (json) =>
      `{"role":"rpc","cmds":[{"name":"a","fun":"echo","args":[${json}]},{"name":"b","fun":"echo","args":["a.a.b",${json}]}],"u":"1"}`,
  ),
  frame('queue', 'WebSocket', (_json, text) => call('"queue_create"', text)),
  frame('message for a queue', 'TCP', (json) => call('"queue_send"', `"none",${json}`)),
  frame('namespace', 'WebSocket', (_json, text) =>
    call('"namespace_status"', `{"namespace":${text}}`),
  ),
  { ...frame('payload', 'WebSocket', (json) => publication(json)), isTaken: true },
  {
    ...frame('headers', 'TCP', (json) => publication('1', '"t.a"', `,"headers":{"x":${json}}`)),
    isTaken: true,
  },
  frame('topic', 'WebSocket', (_json, text) => publication('1', text)),
  frame('pattern', 'WebSocket', (_json, text) => subscription(text)),
  frame('subscription', 'TCP', (_json, text) => subscription('"a.*"', text)),
  frame('role', 'WebSocket', (json) => `{"role":${json},"u":"1"}`),
  frame('no JSON', 'WebSocket', (_json, text) => textOf(text)),
  frame('no JSON', 'TCP', (_json, text) => `{"role":"rpc","cmds":${textOf(text)}`),
  said('status', 'server', 'server_url'),
  said('status', 'server', 'funs'),
  said('rpc-request', 'payload', 'payload', 'args'),
  said('rpc-request', 'payload', 'payload', 'command'),
  said('rpc-request', 'payload', 'headers', 'metadata'),
  said('rpc-response', 'payload', 'payload', 'result'),
  { ...said('pubsub-broadcast', 'payload', 'payload', 'payload'), isTaken: true },
  said('catalog-topic', 'payload', 'payload'),
  said('catalog-topic', 'payload', 'message_id'),
  said('route-advertisement', 'payload', 'payload'),
  said('link-state', 'payload', 'payload'),
  asked('path', 'HTTP', (border, text) => border.http(`/${inUrl(text)}`)),
  asked('query', 'HTTP', (border, text) => border.http(`/events?limit=${inUrl(text)}`)),
  asked('body', 'HTTP', (border, body) =>
    border.http('/alerts/acknowledge', {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body,
    }),
  ),
  asked('TOML', 'settings', (border, text) =>
    border.settings('toml', `[mpreg]\nname = ${JSON.stringify(text)}\n${text}`),
  ),
  asked('JSON', 'settings', (border, text) =>
    border.settings('json', `{"mpreg":{"name":${text}}}`),
  ),
]
