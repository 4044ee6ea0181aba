/** Combines two nodes or clusters into one subject, regardless of their order. */
export function pair(a: string, b: string): string {
  return a < b ? `${a} and ${b}` : `${b} and ${a}`
}
