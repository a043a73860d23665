// What the console reads of the API for stream keys.
declare namespace API {
  interface Responses {
    [path: `keys?${string}`]: KeyPage;
  }

  /** The data of a response to POST, by its path below /api/v1/. */
  interface Posted {
    keys: CreatedKey;
    preview: { query: string };
  }

  interface KeyPage {
    total: number;
    keys: StreamKey[];
  }

  interface StreamKey {
    id: string;
    stream: string;
    play: boolean;
    created: string;
    expires?: string;
    expired: boolean;
    note: string;
  }

  interface CreatedKey extends StreamKey {
    secret: string;
    server?: string;
    addresses: Address[];
    public?: Address[];
    closes?: string[];
  }

  interface Address {
    kind: string;
    url: string;
  }
}
