/**
 * Finds out who is behind a request that may have passed a reverse proxy.
 *
 * Any client can send the headers of a proxy. They are therefore believed from every sender where
 * they lower trust (the request is not local, or was not encrypted), and only from the proxies in
 * `trusted_proxies` where they raise it.
 */
import { BlockList, isIP } from 'node:net'
import { isLoopbackHost } from '../../base/index.ts'

type Headers = Readonly<Record<string, string | readonly string[] | undefined>>

/** The connection on which a request arrived. A Unix socket has no address. */
interface Connection {
  readonly remoteAddress?: string | undefined
  readonly encrypted?: boolean
}

export interface Visitor {
  /** The client's address if trusted proxies report it, and otherwise that of the connection. */
  readonly address: string
  /** The request came from a trusted proxy, or carries a header that proxies add. */
  readonly isProxied: boolean
  /** As far as this node can tell, no network has carried the request unencrypted. */
  readonly isSecure: boolean
}

const PROXY_HEADER = /^(?:forwarded|via|x-real-ip|x-forwarded-.*)$/

export class TrustedProxies {
  /** Undefined if no proxy is trusted. */
  readonly #list: BlockList | undefined

  /** @param ranges addresses and CIDR ranges that {@link addressRange} accepts */
  constructor(ranges: readonly string[] = []) {
    this.#list = ranges.length === 0 ? undefined : new BlockList()
    for (const { address, bits } of ranges.flatMap((text) => addressRange(text) ?? []))
      this.#list?.addSubnet(address, bits, familyOf(address))
  }

  visitorOf({ encrypted, remoteAddress = '' }: Connection, headers: Headers): Visitor {
    const peer = onThisMachineIfEmpty(remoteAddress)
    const [protocol] = reported(headers, 'proto')
    if (this.#has(peer)) {
      const address = this.addressOf(remoteAddress, headers)
      return { address, isProxied: true, isSecure: isEncrypted(protocol) }
    }
    const isLastHopSecure = encrypted === true || isLoopbackHost(peer.replace(/^::ffff:/, ''))
    return {
      address: remoteAddress,
      isProxied: Object.keys(headers).some((name) => PROXY_HEADER.test(name)),
      isSecure: isLastHopSecure && (protocol === undefined || isEncrypted(protocol)),
    }
  }

  /**
   * Each proxy appends the address that connected to it. So the client is the last entry that is
   * not a trusted proxy, and the entries before it may be forged.
   */
  addressOf(remoteAddress: string, headers: Headers): string {
    if (!this.#has(onThisMachineIfEmpty(remoteAddress))) return remoteAddress
    let address = remoteAddress
    for (const entry of reported(headers, 'for').reverse()) {
      const hop = withoutPort(entry)
      if (isIP(hop) === 0) break
      address = hop
      if (!this.#has(hop)) break
    }
    return address
  }

  #has(address: string): boolean {
    return this.#list?.check(address, familyOf(address)) === true
  }
}

/**
 * Returns whether the client has used TLS for its own hop. The header is believed from every
 * sender, so use this only against the pages in a browser, which cannot set it.
 */
export function clientUsesTls({ encrypted }: Connection, headers: Headers): boolean {
  const [protocol] = reported(headers, 'proto')
  return protocol === undefined ? encrypted === true : isEncrypted(protocol)
}

/** Parses `10.0.0.7` or `10.0.0.0/8`, in either IP version. Returns undefined for other texts. */
export function addressRange(text: string): { address: string; bits: number } | undefined {
  const [, address = '', prefix] = /^([^/%]+)(?:\/(\d{1,3}))?$/.exec(text) ?? []
  const bitsMax = isIP(address) === 6 ? 128 : 32
  const bits = prefix === undefined ? bitsMax : Number(prefix)
  return isIP(address) === 0 || bits > bitsMax ? undefined : { address, bits }
}

/** The values of `X-Forwarded-*`, or else of that parameter of `Forwarded` (RFC 7239). */
function reported(headers: Headers, name: 'for' | 'proto'): string[] {
  const elements = (header: string): string[] => headers[header]?.toString().split(',') ?? []
  const common = elements(`x-forwarded-${name}`)
  if (common.length > 0) return common.map((value) => value.trim())
  const parameter = new RegExp(`(?:^|;)\\s*${name}="?([^";\\s]*)`, 'i')
  const values = elements('forwarded').map((element) => parameter.exec(element)?.[1] ?? '')
  return values.every((value) => value === '') ? [] : values
}

function withoutPort(entry: string): string {
  const [, ipv6, ipv4] = /^(?:\[(.*)\]|([\d.]+))(?::\w+)?$/.exec(entry) ?? []
  return ipv6 ?? ipv4 ?? entry
}

function onThisMachineIfEmpty(address: string): string {
  return address === '' ? '127.0.0.1' : address
}

function isEncrypted(protocol: string | undefined): boolean {
  return /^(?:https|wss)$/i.test(protocol ?? '')
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return address.includes(':') ? 'ipv6' : 'ipv4'
}
