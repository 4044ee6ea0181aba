/** Checks `token_rights` against the tokens, because a token without an entry may do everything. */
import { nearestName } from '../telemetry/index.ts'
import { InvalidOptionError } from '../wire/index.ts'
import type { Place } from './report.ts'
import type { Settings } from './schema.ts'

/**
 * Returns the `token_rights` entries that limit what a token may do in the fabric. An entry that
 * has only a role applies to the monitoring service and does not restrict fabric access.
 */
export function fabricLimits<T extends Partial<Settings['tokenRights'][string]>>(
  tokenRights: Readonly<Record<string, T>>,
): Readonly<Record<string, T>> {
  return Object.fromEntries(
    Object.entries(tokenRights).filter(
      ([, { call = [], publish = [], role = null, subscribe = [] }]) =>
        role === null || call.length + publish.length + subscribe.length > 0,
    ),
  )
}

/** The `token_rights` key for callers whose identity no node has verified. */
export const UNPROVED = 'unproved'

/** The `token_rights` key for the clients that `anonymous_access` admits, and their name. */
export const ANONYMOUS = 'anonymous'

export function checkRights(settings: Settings, place: Place): void {
  const { anonymousAccess, apiKeys, authTokenFile, authTokens, tokenRights } = settings
  const names = Object.keys({ ...apiKeys, ...authTokens })
  const isGranted = anonymousAccess.length > 0
  if (isGranted && names.includes(ANONYMOUS))
    place
      .field(ANONYMOUS)
      .badValue('is reserved for clients without a credential: give your token another name')
  for (const [name, { role }] of Object.entries(tokenRights)) {
    const entry = place.field(name)
    if (name === UNPROVED && names.includes(name))
      entry.badValue(
        'is reserved for callers whose identity cannot be verified: give your token another name',
      )
    const isNoToken = name === UNPROVED || name.includes('/') || (name === ANONYMOUS && isGranted)
    if (role !== null && isNoToken)
      entry.badValue('cannot have a role: only tokens and keys of this cluster can')
  }
  if (authTokenFile !== null) return
  for (const [name, problem] of misspeltRights(settings, names)) place.field(name).badValue(problem)
}

/**
 * Checks the entries once the token file has been read.
 * @param tokens The names of the tokens in the settings and in the file.
 * @throws {InvalidOptionError} If an entry is misspelt.
 */
export function checkTokenFileRights(settings: Settings, tokens: readonly string[]): void {
  const [first] = misspeltRights(settings, [...tokens, ...Object.keys(settings.apiKeys)])
  if (first !== undefined) throw new InvalidOptionError(`token_rights.${first[0]} ${first[1]}`)
}

/**
 * Like {@link checkTokenFileRights}, for a name that is added to the file of a running node.
 * @returns The problem, or undefined if there is none.
 */
export function problemOfAddedToken(
  settings: Settings,
  added: string,
  tokens: readonly string[],
): string | undefined {
  const [first] = misspeltRights(settings, [...tokens, ...Object.keys(settings.apiKeys)], added)
  return first && `token_rights.${first[0]} ${first[1]}`
}

/**
 * Returns the entries that name no credential while some credential has no entry, each with its
 * problem. Signed tokens, certificates and later lines of a token file have names that the node
 * cannot know. Where it accepts those, only an entry that resembles an unlisted name is misspelt.
 * @param only Limits the check to the credential of this name.
 */
function misspeltRights(
  settings: Settings,
  given: readonly string[],
  only?: string,
): [string, string][] {
  const { anonymousAccess, authTokenFile, tokenKeyFiles, tokenRights } = settings
  const names = anonymousAccess.length > 0 ? [...given, ANONYMOUS] : given
  const unlisted = (only === undefined ? names : [only]).filter(
    (name) => !Object.hasOwn(tokenRights, name),
  )
  const hasCertificates = settings.tlsRequireClientCert || settings.monitoringTls
  const hasOthers = authTokenFile !== null || hasCertificates || tokenKeyFiles.length > 0
  return Object.keys(tokenRights).flatMap((name): [string, string][] => {
    if (names.includes(name) || [UNPROVED, ANONYMOUS].includes(name) || name.includes('/'))
      return []
    const meant = nearestName(name, unlisted) ?? (hasOthers ? undefined : unlisted[0])
    if (meant === undefined) return []
    const problem = `names no token or key of this node, while '${meant}' has no entry and so may do everything: correct the name, or give '${meant}' an entry too. With call "*", publish "#" and subscribe "#", it keeps all rights`
    return [[name, problem]]
  })
}
