/**
 * A node that connects says who it is, so that one with a wrong credential can be named. Nobody
 * believes it for more than that.
 */
const HEADER = 'x-mpreg-node'
/** URL, and the name in the encoding of URLs. */
const VALUE = /^(\w{2,5}:\/\/[\w.:[\]-]{1,260})(?: ([\w.~!*'()%-]{1,300}))?$/

export interface NodeIdentity {
  readonly url: string
  /** Empty: none was given. */
  readonly name: string
}

export function nodeHeader(node: NodeIdentity | undefined): Readonly<Record<string, string>> {
  if (node === undefined) return {}
  const value = `${node.url} ${encodeURIComponent(node.name.toWellFormed())}`.trim()
  return VALUE.test(value) ? { [HEADER]: value } : {}
}

/** Undefined: it is no node, or one of a release that does not say so. */
export function nodeIn(headers: Readonly<Record<string, string>>): NodeIdentity | undefined {
  const [, url, name = ''] = VALUE.exec(headers[HEADER] ?? '') ?? []
  if (url === undefined) return undefined
  try {
    return { url, name: decodeURIComponent(name) }
  } catch {
    return { url, name: '' }
  }
}
