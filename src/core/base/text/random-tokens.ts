/**
 * Tells keys and tokens from the words that people choose for paths. Each pair of neighbouring
 * characters is evidence for one or the other, and the sum decides, as in a likelihood-ratio test.
 */

const LENGTH_MIN = 12
/** A token is random with this much evidence for each character, or with this much in any part. */
const EVIDENCE_MIN = { perCharacter: 0.5, inPart: 12 }
/** The evidence for a random token. Half of all random pairs of letters are unusual in words. */
const EVIDENCE = { usualPair: -0.5, unusualPair: 2.5, changeOfCase: 1, digitAndLetter: 1.5 }

/** For each letter, those that often follow it in English or another European language. */
const FOLLOWERS: Readonly<Record<string, string>> = {
  a: 'bcdfghijklmnprstuvwxyz',
  b: 'aeijlorsuy',
  c: 'acehiklortuyz',
  d: 'abdeilorsuy',
  e: 'abcdefghiklmnprstuvwxy',
  f: 'aefilortuy',
  g: 'aeghilmnorsu',
  h: 'aeilortu',
  i: 'abcdefgklmnoprstvz',
  j: 'aeosu',
  k: 'aeiosu',
  l: 'adeilostuy',
  m: 'abceilmopsuy',
  n: 'acdefgiklnostuvy',
  o: 'abcdfgiklmnoprstuvwx',
  p: 'acdehiloprstu',
  q: 'lu',
  r: 'acdegiklmnoprstuvy',
  s: 'acehiklopstuwyz',
  t: 'acehiloprstuy',
  u: 'abcdefgilmnprst',
  v: 'aeio',
  w: 'aehinors',
  x: 'ept',
  y: 'aemnopst',
  z: 'aeioy',
}

/** The token of a Telegram bot has a colon after its number, which a pattern may escape. */
const CANDIDATE = /[\w-]+(?:(?<=\d{3})[\\:]{1,2}[A-Z][\w-]*)?/g
const HEXADECIMAL = /[a-f\d]{12}|[A-F\d]{12}/

/** Replaces each part of a text that looks as if a generator of random keys had made it. */
export function withoutRandomTokens(text: string, replacement: string): string {
  return text.replace(CANDIDATE, (token) => (isRandom(token) ? replacement : token))
}

function isRandom(token: string): boolean {
  if (/[\\:]/.test(token)) return true
  if (token.length < LENGTH_MIN) return false
  if (HEXADECIMAL.test(token)) return true
  // People join short abbreviations in one case, as in `pdf2png-html2pdf`.
  if (!/[A-Z]|[a-z\d]{12}/.test(token)) return false
  let [total, inPart] = [0, 0]
  for (let at = 1; at < token.length; at++) {
    const evidence = evidenceOf(token.charAt(at - 1), token.charAt(at))
    total += evidence
    // The words of a prefix, such as `webhook_secret_`, must not outweigh the key after them.
    inPart = Math.max(0, inPart + evidence)
    if (inPart >= EVIDENCE_MIN.inPart) return true
  }
  return total >= EVIDENCE_MIN.perCharacter * token.length
}

function evidenceOf(first: string, second: string): number {
  const [before, after] = [first.toLowerCase(), second.toLowerCase()]
  if (/[-_]/.test(first + second)) return 0
  const followers = FOLLOWERS[before]
  if (followers === undefined || !(after in FOLLOWERS))
    return followers === undefined && !(after in FOLLOWERS) ? 0 : EVIDENCE.digitAndLetter
  if (first === before && second !== after) return EVIDENCE.changeOfCase
  return followers.includes(after) ? EVIDENCE.usualPair : EVIDENCE.unusualPair
}
