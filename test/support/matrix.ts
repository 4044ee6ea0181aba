export function isTested(version: string): boolean {
  return version === '0.8.0'
}

export function tested(...versions: string[]): string[] {
  return versions.filter(isTested)
}
