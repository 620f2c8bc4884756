"""What the frames and structs that analyses return say about themselves. Start with `captions`."""
