/**
 * The header in which a connecting node identifies itself, so that a node with a wrong credential
 * can be named in reports. The value is not verified and is trusted for nothing else.
 */
const HEADER = 'x-mpreg-node'
/** The header value is the node's URL, optionally followed by its percent-encoded name. */
const VALUE = /^(\w{2,5}:\/\/[\w.:[\]-]{1,260})(?: ([\w.~!*'()%-]{1,300}))?$/

export interface NodeIdentity {
  readonly url: string
  /** The name of the node, or an empty string if it sent none. */
  readonly name: string
}

export function nodeHeader(node: NodeIdentity | undefined): Readonly<Record<string, string>> {
  if (node === undefined) return {}
  const value = `${node.url} ${encodeURIComponent(node.name.toWellFormed())}`.trim()
  return VALUE.test(value) ? { [HEADER]: value } : {}
}

/**
 * Reads the node's identity from the headers. Returns undefined if the remote side is not a node,
 * or is a Python node.
 */
export function nodeIn(headers: Readonly<Record<string, string>>): NodeIdentity | undefined {
  const [, url, name = ''] = VALUE.exec(headers[HEADER] ?? '') ?? []
  if (url === undefined) return undefined
  try {
    return { url, name: decodeURIComponent(name) }
  } catch {
    return { url, name: '' }
  }
}
