/** The binary type in the public API. Always a Buffer at runtime, but typed as `Uint8Array` in projects without Node's type definitions. */
export type Bytes = typeof globalThis extends { Buffer: { isBuffer(value: unknown): value is infer Type } }
  ? Type
  : Uint8Array;
