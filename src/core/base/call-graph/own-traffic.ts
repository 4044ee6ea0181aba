/**
 * Marks MPREG's own HTTP servers, and the requests that it takes from a server of the application,
 * so that they do not count as routes. The mark is a property, so every copy of MPREG knows it.
 */

const OWN = /* @__PURE__ */ Symbol.for('mpreg.ownTraffic')

export function asOwnTraffic<T extends object>(serverOrRequest: T): T {
  return Object.assign(serverOrRequest, { [OWN]: true })
}

export function isOwnTraffic(serverOrRequest: object): boolean {
  return OWN in serverOrRequest
}
