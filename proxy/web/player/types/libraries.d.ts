// What media.js uses of the vendored libraries.

declare const mpegts: {
  isSupported(): boolean;
  createPlayer(source: { type: 'flv'; isLive: boolean; url: string }, config: { liveBufferLatencyChasing: boolean }): {
    on(event: 'error', listener: (kind: string, detail: string, info?: { code?: number }) => void): void;
    attachMediaElement(video: HTMLMediaElement): void;
    load(): void;
    destroy(): void;
  };
  Events: { ERROR: 'error' };
  ErrorDetails: { NETWORK_UNRECOVERABLE_EARLY_EOF: string };
};

declare class Hls {
  static isSupported(): boolean;
  static Events: { ERROR: 'hlsError' };
  constructor(config: { enableWorker: boolean });
  on(event: 'hlsError', listener: (event: string, error: { fatal: boolean; type: string; details: string; response?: { code?: number } }) => void): void;
  loadSource(url: string): void;
  attachMedia(video: HTMLMediaElement): void;
  destroy(): void;
}
