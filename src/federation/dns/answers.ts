/**
 * Caches DNS answers by name and type. An answer stays cached until the data behind it changes, so
 * a frequent query costs only a map lookup.
 */
import type { Settings } from '../../core/settings/index.ts'
import type { Directory } from './directory.ts'
import type { Answered, DnsQuestion } from './message.ts'
import { addressLabel, askedName, type ZonedName, zonedName } from './names.ts'
import { encodedRecord, recordsOf } from './records.ts'

export interface KeptAnswer extends Answered {
  /** Returns the index of the record to send first. It rotates with each call. */
  next(): number
}

const KEPT_MAX = 10_000
/** The subzone that contains the host names generated for IP addresses. */
const HOSTS = 'host'

export class Answers {
  readonly #directory: Directory
  readonly #settings: Settings
  #kept = new Map<string, KeptAnswer>()
  /** The directory version that the cached answers were built from. */
  #version = -1

  constructor(directory: Directory, settings: Settings) {
    this.#directory = directory
    this.#settings = settings
  }

  of({ name, type }: Pick<DnsQuestion, 'name' | 'type'>): KeptAnswer {
    const { version } = this.#directory
    if (this.#version !== version || this.#kept.size >= KEPT_MAX) {
      this.#version = version
      this.#kept = new Map()
    }
    const key = `${type} ${name.toLowerCase()}`
    const known = this.#kept.get(key)
    if (known !== undefined) return known
    const answered = this.#answer(name, type)
    let turn = 0
    const count = type === 'ANY' ? 1 : Math.max(1, answered.answers.length)
    const lasting = {
      ...answered,
      offersRecursion: !this.#settings.dnsRefuseExternalNames,
      next: () => turn++ % count,
    }
    this.#kept.set(key, lasting)
    return lasting
  }

  #answer(name: string, type: string): Answered {
    const { dnsAllowExternalNames, dnsRefuseExternalNames, dnsZones } = this.#settings
    const zoned = zonedName(name, dnsZones)
    if (zoned === undefined && !dnsAllowExternalNames)
      return { code: dnsRefuseExternalNames ? 'REFUSED' : 'NXDOMAIN', answers: [], authority: [] }
    const asked = zoned ?? { zone: '', labels: name.toLowerCase().split('.') }
    const { labels, zone } = asked
    if (labels.length === 0 && (type === 'SOA' || type === 'ANY'))
      return { code: 'NOERROR', answers: [this.#authorityOf(zone, '.')], authority: [] }
    const answers = labels.length === 0 ? [] : this.#answersBelow(asked, type)
    const isNothing = answers === undefined || answers.length === 0
    return {
      code: answers === undefined ? 'NXDOMAIN' : 'NOERROR',
      answers: answers ?? [],
      // The SOA record tells resolvers how long they may cache the negative answer (RFC 2308).
      authority: isNothing && zone !== '' ? [this.#authorityOf(zone)] : [],
    }
  }

  /**
   * Returns the records for a name below the zone apex, or undefined if the name does not exist.
   */
  #answersBelow({ labels, zone }: ZonedName, type: string): Buffer[] | undefined {
    const { dnsMaxTtlSeconds: ttlMax, dnsMinTtlSeconds: ttlMin, dnsNameAddresses } = this.#settings
    const options = {
      ttlMin,
      ttlMax,
      hostOf: (address: string) =>
        dnsNameAddresses && zone !== ''
          ? `${addressLabel(address)}.${HOSTS}.${zone}`
          : `${address}.`,
    }
    const [label = '', parent, ...rest] = labels
    // Return an empty answer for the `host` subzone, because NXDOMAIN would apply to all names
    // below it (RFC 8020).
    if (dnsNameAddresses && label === HOSTS && parent === undefined && zone !== '') return []
    // If the name is one that SRV records use for an IP address, find that address among the
    // current targets.
    const host =
      dnsNameAddresses && parent === HOSTS && rest.length === 0
        ? [...this.#directory.addresses].find((address) => addressLabel(address) === label)
        : undefined
    if (host !== undefined) {
      const targets = [{ host, port: 0, protocol: '' }]
      const nowhere = { nodeId: '', ttlSeconds: ttlMax, priority: 0, weight: 0, texts: [] }
      return recordsOf([{ ...nowhere, targets }], type, undefined, options)
    }
    const asked = askedName(labels)
    const endpoints = this.#directory.find(asked)
    return endpoints && recordsOf(endpoints, type, asked.protocol, options)
  }

  /** Builds a zone's SOA record, which resolvers need in order to cache negative answers. */
  #authorityOf(zone: string, name = zone): Buffer {
    const ttl = Math.trunc(this.#settings.dnsMinTtlSeconds)
    const times = { serial: 1, refresh: 3_600, retry: 600, expire: 86_400, minimum: ttl }
    const data = { mname: zone, rname: `hostmaster.${zone}`, ...times }
    return encodedRecord({ type: 'SOA', name, ttl, data })
  }
}
