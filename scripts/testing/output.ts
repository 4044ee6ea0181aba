/** The headings and colours of a test run. */
export const colour: boolean = process.stdout.isTTY === true && !process.env.NO_COLOR

export function heading(title: string): void {
  console.log(`\n${paint(`── ${title} ${'─'.repeat(Math.max(0, 60 - title.length))}`, 36)}`)
}

export function paint(text: string, code: number): string {
  return colour ? `\u001b[${code}m${text}\u001b[0m` : text
}
