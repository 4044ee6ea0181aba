/**
 * Checks that certificates, listeners and the addresses of other nodes are consistent with each
 * other.
 */
import { isEncryptedUrl, isLoopbackHost } from '../base/index.ts'
import { keyIn, type Place, quote } from './report.ts'
import type { Settings } from './schema.ts'

/** The settings that list the URLs at which nodes are dialled. */
const NODE_LISTS = [
  'peers',
  'advertisedUrls',
  'fabricHubs',
  'cacheMembers',
  'coordinationMembers',
  'raftMembers',
] as const

export function checkTls(settings: Settings, place: Place): void {
  checkCertificate(settings, place)
  if (!settings.tlsOnly) return
  checkNoPlainListener(settings, place)
  checkNoPlainDial(settings, place)
}

/**
 * Checks that every TLS listener has a certificate, and that the certificate and its key are given
 * together.
 */
function checkCertificate(settings: Settings, place: Place): void {
  const { listen, tlsCertFile, tlsKeyFile, tlsOnly } = settings
  const cert = keyIn(place, 'tlsCertFile')
  const key = keyIn(place, 'tlsKeyFile')
  const secure = listen.find(isEncryptedUrl)
  if (tlsCertFile !== null && tlsKeyFile === null)
    place.setting('tlsCertFile').badValue(`cannot be used without ${key}`)
  else if (tlsCertFile === null && tlsKeyFile !== null)
    place.setting('tlsKeyFile').badValue(`cannot be used without ${cert}`)
  else if (tlsCertFile === null && secure !== undefined)
    place.setting('listen').badValue(`"${secure}" needs a certificate: set ${cert} and ${key}`)
  else if (tlsCertFile === null && tlsOnly)
    place.setting('tlsOnly').badValue(`needs a certificate: set ${cert} and ${key}`)
}

/**
 * Rejects unencrypted listeners. Those on a loopback address are allowed, because their traffic
 * does not leave the machine.
 */
function checkNoPlainListener(settings: Settings, place: Place): void {
  const { host, listen, monitoringEnabled, monitoringHost, monitoringTls } = settings
  const forbidden = `is open to the network without TLS, which ${keyIn(place, 'tlsOnly')} forbids`
  for (const url of listen) {
    if (isEncryptedUrl(url) || isLoopbackHost(new URL(url).hostname)) continue
    place
      .setting('listen')
      .badValue(`${quote(url)} ${forbidden}: use wss, tcps or a loopback address`)
  }
  if (monitoringEnabled && !monitoringTls && !isLoopbackHost(monitoringHost ?? host)) {
    const advice = `set ${keyIn(place, 'monitoringTls')}, or set ${keyIn(place, 'monitoringHost')} to 127.0.0.1`
    place.setting('monitoringEnabled').badValue(`the monitoring service ${forbidden}: ${advice}`)
  }
}

function checkNoPlainDial(settings: Settings, place: Place): void {
  const check = (key: keyof Settings, url: string): void => {
    if (isEncryptedUrl(url)) return
    const problem = `${quote(url)} has no TLS, which ${keyIn(place, 'tlsOnly')} requires: use wss`
    place.setting(key).badValue(problem)
  }
  for (const key of NODE_LISTS) {
    for (const url of settings[key]) check(key, url)
  }
  if (settings.connect !== null) check('connect', settings.connect)
}
