/** Returns whether a string is an HTTP or HTTPS URL, as a monitoring service has. */
export function isHttpUrl(url: string): boolean {
  return /^https?:\/\/[^/]/i.test(url) && URL.canParse(url)
}
