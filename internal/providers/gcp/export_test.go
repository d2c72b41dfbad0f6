package gcp

// Visibility is how long an accepted creation may stay invisible to reads.
const Visibility = visibility
