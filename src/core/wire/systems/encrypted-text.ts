/**
 * With encryption, the text of an error is stored as its form without values, followed by a
 * ciphertext of the whole. Code that counts errors then needs no key.
 */
export const CIPHERTEXT_START = 'mpreg-encrypted:1:'

/** The length that is kept of an error's text. */
export const ERROR_TEXT_MAX = 1_000
/** It allows for three bytes a character in Base64, and for the form. */
const ENCRYPTED_TEXT_MAX = 6 * ERROR_TEXT_MAX

/** Returns the ciphertext with which a text ends, if it has one. */
export function ciphertextIn(text: string): string | undefined {
  const start = text.lastIndexOf(CIPHERTEXT_START)
  return start === -1 ? undefined : text.slice(start)
}

/** Cuts an error for the storage. An encrypted one was cut before, and must stay whole. */
export function cutError(text: string, max: number = ERROR_TEXT_MAX): string {
  return text.slice(0, text.includes(CIPHERTEXT_START) ? ENCRYPTED_TEXT_MAX : max)
}
