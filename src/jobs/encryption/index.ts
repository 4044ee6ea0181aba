/**
 * The keys of a process, and the cipher. `server/front/encryption/` decides which values are
 * encrypted with them.
 */
export { type Cipher, createCipher } from './cipher.ts'
export type { DataKey } from './data-key.ts'
export { createKeyring, type Keyring } from './keyring.ts'
export { checkEncryption, type EncryptionKey, type EncryptionOptions } from './options.ts'
