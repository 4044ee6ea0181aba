/**
 * The version of this package, as in package.json: a program that is bundled into one file has no
 * such file beside it.
 */
export const SOFTWARE_VERSION = '0.4.0-dev'
